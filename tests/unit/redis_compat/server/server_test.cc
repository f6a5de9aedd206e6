// Listening, accepting clients, limits, timeouts and stopping.

#include "redis_compat/server/server.h"

#include <cstdlib>

#include "redis_compat/connections/listening/listeners.h"
#include "store/base/log.h"
#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

TEST_F(ServerTest, ListensAtEveryAddressAndTheSocket) {
  Start({{"bind", "127.0.0.1 ::1"}, {"port", "7000"}, {"unixsocket", "/tmp/c.sock"}});
  ASSERT_TRUE(started.has_value());
  EXPECT_EQ(server->listeners().size(), 3U);
  EXPECT_EQ(Ask(network.Connect(7000), "PING\r\n"), "+PONG\r\n");
  EXPECT_EQ(Ask(network.Connect("/tmp/c.sock"), "PING\r\n"), "+PONG\r\n");
}

// A leading minus says that the machine may lack the address, not that it may be taken.
TEST_F(ServerTest, OptionalAddressesMayBeAbsent) {
  network.absent_hosts = {"::1"};
  Start({{"bind", "127.0.0.1 -::1"}});
  ASSERT_TRUE(started.has_value());
  EXPECT_EQ(server->listeners().size(), 1U);
}

// Debian's files for Redis 5 and 6.0 name ::1 without a minus.
TEST_F(ServerTest, IPv6MayBeAbsentBesideOtherAddresses) {
  network.absent_hosts = {"::1"};
  Start({{"bind", "127.0.0.1 ::1"}});
  ASSERT_TRUE(started.has_value());
  EXPECT_EQ(server->listeners().size(), 1U);
}

TEST_F(ServerTest, AnAddressThatMustBeThereIsNamedWhenItIsNot) {
  network.absent_hosts = {"10.1.2.3"};
  Start({{"bind", "10.1.2.3"}});
  ASSERT_FALSE(started.has_value());
  EXPECT_NE(started.error().message.find("10.1.2.3:6379: Cannot assign"), std::string::npos);
}

TEST_F(ServerTest, AnOptionalAddressInUseIsAnError) {
  network.used_hosts = {"::1"};
  Start({{"bind", "127.0.0.1 -::1"}});
  EXPECT_FALSE(started.has_value());
}

TEST_F(ServerTest, TooManyClientsAreTurnedAway) {
  Start({{"maxclients", "2"}});
  const SimPeerPtr first = Connect();
  const SimPeerPtr second = Connect();
  const SimPeerPtr third = Connect();
  EXPECT_EQ(third->Take(), "-ERR max number of clients reached\r\n");
  EXPECT_TRUE(third->closed);
  EXPECT_EQ(server->control().process.metrics().connections_rejected, 1U);
  first->End();
  network.Settle();
  EXPECT_EQ(Ask(Connect(), "PING\r\n"), "+PONG\r\n") << "a place became free";
}

/// The log of one test.
class ServerLogTest : public ServerTest {
 protected:
  ServerLogTest() {
    Said().clear();
    SetLogSink([](LogLevel /*level*/, std::string_view line) { Said().append(line).append("\n"); });
  }
  ~ServerLogTest() override { SetLogSink(nullptr); }

  static std::string& Said() {
    static auto* const said = new std::string;
    return *said;
  }
};

TEST_F(ServerLogTest, WarnsOfListeningToOthersWithoutAPassword) {
  Start({{"bind", "127.0.0.1 10.0.0.1 -::1"}});
  EXPECT_NE(Said().find("WITHOUT A PASSWORD, at 10.0.0.1 port 6379: protected-mode refuses"),
            std::string::npos)
      << Said();
}

TEST_F(ServerLogTest, WarnsMoreWhereAnybodyMayDoAnything) {
  Start({{"bind", "*"}, {"protected-mode", "no"}});
  EXPECT_NE(Said().find("at * port 6379: whoever can connect"), std::string::npos) << Said();
}

TEST_F(ServerLogTest, DoesNotWarnOfThisMachine) {
  Start({{"bind", "127.0.0.1 -::1 localhost"}});
  EXPECT_EQ(Said().find("WITHOUT A PASSWORD"), std::string::npos) << Said();
}

TEST_F(ServerLogTest, DoesNotWarnWithAPassword) {
  Start({{"bind", "*"}, {"requirepass", "hunter2"}});
  EXPECT_EQ(Said().find("WITHOUT A PASSWORD"), std::string::npos) << Said();
}

// maxclients is lowered to fit the limit of open files, like in Redis. Images and the log need
// files too.
TEST_F(ServerTest, ThereAreNoMoreClientsThanOpenFilesAllow) {
  process.files_max = 35;
  Start();
  ASSERT_TRUE(started.has_value());
  const SimPeerPtr first = Connect();
  EXPECT_EQ(Ask(first, "CONFIG GET maxclients\r\n"), "*2\r\n$10\r\nmaxclients\r\n$1\r\n3\r\n");
  const SimPeerPtr second = Connect();
  const SimPeerPtr third = Connect();
  EXPECT_EQ(Connect()->Take(), "-ERR max number of clients reached\r\n");
  EXPECT_EQ(Ask(first, "CONFIG SET timeout 5 maxclients 4\r\n"),
            "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - The operating "
            "system is not able to handle the specified number of clients, try with 3\r\n");
  EXPECT_EQ(server->settings().timeout_s, 0) << "all or none";
  EXPECT_EQ(Ask(first, "CONFIG SET maxclients 2\r\n"), "+OK\r\n");
  EXPECT_EQ(server->settings().clients_max, 2U);
  process.files_max = 1000;
  EXPECT_EQ(Ask(first, "CONFIG SET maxclients 4\r\n"), "+OK\r\n");
  EXPECT_EQ(Ask(Connect(), "PING\r\n"), "+PONG\r\n");
}

TEST_F(ServerTest, WithoutAFileForOneClientItDoesNotStart) {
  process.files_max = 32;
  Start();
  ASSERT_FALSE(started.has_value());
  EXPECT_EQ(started.error().message,
            "Your current 'ulimit -n' of 32 is not enough for the server to start. Please increase "
            "your open file limit to at least 10032. Exiting.");
}

TEST_F(ServerTest, ProtectedModeLetsInOnlyThisMachine) {
  Start({{"bind", "*"}});
  const SimPeerPtr stranger = network.Connect(6379, "10.0.0.9");
  EXPECT_EQ(stranger->Take().substr(0, 8), "-DENIED ");
  EXPECT_TRUE(stranger->closed);
  EXPECT_EQ(Ask(Connect(), "CONFIG SET protected-mode no\r\n"), "+OK\r\n");
  EXPECT_EQ(Ask(network.Connect(6379, "10.0.0.9"), "PING\r\n"), "+PONG\r\n");
}

TEST_F(ServerTest, WithAPasswordOtherMachinesMayConnect) {
  Start({{"bind", "*"}, {"requirepass", "secret"}});
  const SimPeerPtr stranger = network.Connect(6379, "10.0.0.9");
  EXPECT_EQ(Ask(stranger, "PING\r\n"), "-NOAUTH Authentication required.\r\n");
  EXPECT_EQ(Ask(stranger, "AUTH secret\r\nPING\r\n"), "+OK\r\n+PONG\r\n");
}

TEST_F(ServerTest, KeepAliveIsTheOptions) {
  Start({{"tcp-keepalive", "77"}});
  EXPECT_EQ(Connect()->keep_alive_s, 77);
}

TEST_F(ServerTest, AnIdleClientIsClosedAfterItsTimeout) {
  Start({{"timeout", "10"}});
  const SimPeerPtr idle = Connect();
  const SimPeerPtr busy = Connect();
  for (int second = 0; second < 9; ++second) {
    network.Pass(1000);
    EXPECT_EQ(Ask(busy, "PING\r\n"), "+PONG\r\n");
  }
  EXPECT_FALSE(idle->closed);
  network.Pass(4000);
  EXPECT_TRUE(idle->closed);
  EXPECT_FALSE(busy->closed);
}

// PHP connects for each page. Such connections must not keep older ones from being checked.
TEST_F(ServerTest, AnIdleClientTimesOutWhileNewClientsKeepComing) {
  Start({{"timeout", "2"}});
  const SimPeerPtr idle = Connect();
  for (int tick = 0; tick < 50; ++tick) {
    std::vector<SimPeerPtr> pages(10);
    for (SimPeerPtr& page : pages) page = Connect();
    network.Pass(100);
    for (const SimPeerPtr& page : pages) Ask(page, "QUIT\r\n");
  }
  EXPECT_TRUE(idle->closed);
}

TEST_F(ServerTest, TheHardOutputLimitEndsAClientWithoutAReply) {
  Start({{"client-output-buffer-limit", "normal 100000 0 0"}});
  const SimPeerPtr peer = Connect();
  Ask(peer, "SET k " + std::string(60'000, 'v') + "\r\n");
  EXPECT_EQ(Ask(peer, "GET k\r\nGET k\r\n"), "");
  EXPECT_TRUE(peer->closed);
  EXPECT_EQ(server->control().process.metrics().output_buffer_limit_disconnections, 1U);
}

TEST_F(ServerTest, TheSoftOutputLimitEndsAClientAfterItsTime) {
  Start({{"client-output-buffer-limit", "normal 0 50000 3"}});
  const SimPeerPtr peer = Connect();
  Ask(peer, "SET k " + std::string(60'000, 'v') + "\r\n");
  peer->window_bytes = 100;
  Ask(peer, "GET k\r\nGET k\r\n");
  network.Pass(2000);
  EXPECT_FALSE(peer->closed);
  network.Pass(4000);
  EXPECT_TRUE(peer->closed);
}

// A server that stops still sends its replies, but begins no further command.
TEST_F(ServerTest, StopSendsTheLastReplies) {
  Start();
  bool stopped = false;
  server->OnStopped([&stopped] { stopped = true; });
  const SimPeerPtr slow = Connect();
  Ask(slow, "SET k " + std::string(50'000, 'v') + "\r\n");
  slow->window_bytes = 100;
  slow->Send("GET k\r\n");
  network.Settle();
  server->Stop();
  network.Settle();
  EXPECT_FALSE(stopped) << "a reply is still on its way";
  EXPECT_EQ(Connect(), nullptr) << "nobody is let in any more";
  slow->Send("SET k other\r\n");
  std::string got = slow->Take();
  slow->window_bytes = SIZE_MAX;
  network.Pass(200);
  got += slow->Take();
  EXPECT_EQ(got.size(), 50'000U + 10);
  EXPECT_TRUE(stopped);
}

TEST_F(ServerTest, StopDoesNotWaitForAClientThatDoesNotRead) {
  Start();
  bool stopped = false;
  server->OnStopped([&stopped] { stopped = true; });
  const SimPeerPtr mean = Connect();
  Ask(mean, "SET k " + std::string(50'000, 'v') + "\r\n");
  mean->window_bytes = 0;
  mean->Send("GET k\r\n");
  network.Settle();
  server->Stop();
  network.Pass(300);
  EXPECT_FALSE(stopped);
  network.Pass(500);
  EXPECT_TRUE(stopped);
}

TEST_F(ServerTest, TheShutdownCommandStops) {
  Start();
  bool stopped = false;
  server->OnStopped([&stopped] { stopped = true; });
  const SimPeerPtr peer = Connect();
  EXPECT_EQ(Ask(peer, "SET k 1\r\nSHUTDOWN NOSAVE\r\nSET k 2\r\n"), "+OK\r\n");
  EXPECT_TRUE(stopped);
}

// Expired keys are freed even if no client sends a command.
TEST_F(ServerTest, TheDeadAreSweptInSilence) {
  Start();
  Ask(Connect(), "SET a 1 PX 30\r\nSET b 1 PX 5000\r\nSET c 1\r\n");
  EXPECT_EQ(shard.keys().Size(0), 3U);
  network.Pass(200);
  EXPECT_EQ(shard.keys().Size(0), 2U);
  network.Pass(5200);
  EXPECT_EQ(shard.keys().Size(0), 1U);
}

// During a pause the data must not change. Readers still do not see expired keys.
TEST_F(ServerTest, NothingIsSweptWhileClientsArePaused) {
  Start();
  const SimPeerPtr peer = Connect();
  EXPECT_EQ(Ask(peer, "MULTI\r\nSET a 1 PX 30\r\nCLIENT PAUSE 50000 WRITE\r\nEXEC\r\n"),
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n");
  network.Pass(500);
  EXPECT_EQ(Ask(peer, "GET a\r\n"), "$-1\r\n");
  EXPECT_EQ(shard.keys().counters().expired_keys, 0U);
  EXPECT_EQ(Ask(peer, "CLIENT UNPAUSE\r\n"), "+OK\r\n");
  EXPECT_EQ(shard.keys().counters().expired_keys, 1U);
}

TEST_F(ServerTest, RatesAreThoseOfTheLastMoments) {
  Start();
  const SimPeerPtr peer = Connect();
  for (int i = 0; i < 40; ++i) {
    Ask(peer, Times(50, "PING\r\n"));
    network.Pass(100);
  }
  EXPECT_NEAR(static_cast<double>(server->control().process.metrics().ops_per_sec), 500, 10);
  network.Pass(2000);
  EXPECT_EQ(server->control().process.metrics().ops_per_sec, 0U);
}

// A read or write is one of the connection, whatever the number of commands in it.
TEST_F(ServerTest, CountsReadsAndWrites) {
  Start();
  const SimPeerPtr peer = Connect();
  Ask(peer, Times(50, "PING\r\n"));
  Ask(peer, "PING\r\n");
  EXPECT_EQ(server->control().process.metrics().reads, 2U);
  EXPECT_EQ(server->control().process.metrics().writes, 2U);
  Ask(peer, "CONFIG RESETSTAT\r\n");
  EXPECT_EQ(server->control().process.metrics().reads, 0U);
  EXPECT_EQ(server->control().process.metrics().writes, 1U) << "the answer";
}

// Rates start again with the counters. The peak of the memory is no counter, so it stays.
TEST_F(ServerTest, AResetForgetsRatesAndNotThePeak) {
  Start();
  const SimPeerPtr peer = Connect();
  for (int i = 0; i < 40; ++i) {
    Ask(peer, Times(50, "PING\r\n"));
    network.Pass(100);
  }
  Ask(peer, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1000000\r\n" + std::string(1'000'000, 'x') + "\r\n");
  network.Pass(100);
  Ask(peer, "DEL a\r\n");
  network.Pass(100);
  const uint64_t peak = server->control().process.Memory().peak;
  EXPECT_GT(peak, 1'000'000U);
  Ask(peer, "CONFIG RESETSTAT\r\n");
  EXPECT_EQ(server->control().process.metrics().ops_per_sec, 0U);
  EXPECT_EQ(server->control().process.metrics().input_kbps, 0);
  EXPECT_EQ(server->control().process.Memory().peak, peak);
}

TEST_F(ServerTest, ConfigGetDirSaysWhereTheServerWorks) {
  Start();
  const SimPeerPtr peer = Connect();
  EXPECT_EQ(Ask(peer, "CONFIG GET dir\r\n"), "*2\r\n$3\r\ndir\r\n$4\r\n/srv\r\n");
  EXPECT_EQ(Ask(peer, "CONFIG GET D*R\r\n"), "*2\r\n$3\r\ndir\r\n$4\r\n/srv\r\n");
}

TEST_F(ServerTest, PasswordsAreComparedWhole) {
  Start({{"requirepass", "secret"}});
  const SimPeerPtr peer = Connect();
  for (const std::string wrong : {"\"\"", "s", "secre", "secret1", "Secret", "secretsecret"})
    EXPECT_TRUE(Ask(peer, "AUTH " + wrong + "\r\n").starts_with("-WRONGPASS")) << wrong;
  EXPECT_EQ(Ask(peer, "AUTH secret\r\n"), "+OK\r\n");
}

// All waiting clients share one timer.
TEST_F(ServerTest, AClientThatWaitsLongerDelaysNoOther) {
  Start();
  const SimPeerPtr first = Connect();
  const SimPeerPtr second = Connect();
  const SimPeerPtr third = Connect();
  EXPECT_EQ(Ask(first, "WAIT 1 100\r\n"), "");
  EXPECT_EQ(Ask(second, "WAIT 1 5000\r\n"), "");
  EXPECT_EQ(Ask(third, "WAIT 1 0\r\n"), "");
  network.Pass(110);
  EXPECT_EQ(first->Take(), ":0\r\n");
  EXPECT_EQ(second->Take(), "");
  EXPECT_EQ(Ask(first, "WAIT 1 50\r\n"), "");
  network.Pass(60);
  EXPECT_EQ(first->Take(), ":0\r\n") << "the timer is started again for this client";
  network.Pass(5000);
  EXPECT_EQ(second->Take(), ":0\r\n");
  EXPECT_EQ(third->Take(), "");
}

// Thousands of idle clients must cost almost no memory.
TEST_F(ServerTest, IdleConnectionsHoldNoBuffers) {
  Start();
  const SimPeerPtr peer = Connect();
  EXPECT_EQ(Ask(peer, "PING\r\n"), "+PONG\r\n");
  server->control().clients.ForEach([](ClientState& client) {
    EXPECT_EQ(client.usage.query_buffer_bytes + client.usage.query_buffer_free_bytes, 0U);
    EXPECT_EQ(client.usage.output_buffer_bytes, 0U);
  });
  EXPECT_LE(sizeof(Connection), 1024U);
}

}  // namespace
}  // namespace cloakroom
