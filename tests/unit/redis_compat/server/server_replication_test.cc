// A server and its replicas, or the Redis that it follows. The test plays the others.

#include <cstdlib>
#include <limits>
#include <optional>

#include "redis_compat/server/slide_batching.h"
#include "store/replication/protocol/messages.h"
#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class ServerReplicationTest : public ServerTest {
 protected:
  ServerReplicationTest() {
    replication = std::make_unique<Replication>(Replication::Env{clock, random, network, network},
                                                shard, nullptr, Replication::Options{});
  }

  /// Lets the server connect to its primary, which turns out to be a Redis. Returns the connection
  /// on which the server then speaks Redis's protocol.
  SimPeerPtr MeetRedis() {
    EXPECT_EQ(network.Connects().size(), 1U);
    const SimPeerPtr first = network.LetConnect();
    EXPECT_NE(Ask(first, "").find("REPLICATE"), std::string::npos);
    Ask(first, "-ERR unknown command 'REPLICATE', with args beginning with: '2'\r\n");
    EXPECT_EQ(network.Connects().size(), 1U);
    SimPeerPtr redis = network.LetConnect();
    EXPECT_EQ(Ask(redis, ""), "*1\r\n$4\r\nPING\r\n");
    return redis;
  }

  /// Connects an empty replica, which gets a full sync.
  SimPeerPtr ConnectReplica() {
    SimPeerPtr replica = Connect();
    EXPECT_EQ(Ask(replica, "REPLICATE 2\r\n"), "+OK\r\n");
    std::string hello;
    AppendHello(
        hello,
        {.node = std::string(40, 'a'), .lineage = Lineage::Of(HistoryId{}, 1), .empty = true});
    Ask(replica, hello);
    return replica;
  }
};

// No flush is held back of what a Redis sends. The copy must not begin anew because of that error.
TEST_F(ServerReplicationTest, ARefusedPromotionLeavesTheLinkToTheRedis) {
  Start({{"replicaof", "10.0.0.1 7000"}});
  const SimPeerPtr redis = MeetRedis();
  EXPECT_EQ(Ask(Connect(), "PROMOTE UNTIL FLUSH\r\n"),
            "-ERR the delayed records contain no flush to skip\r\n");
  EXPECT_FALSE(redis->closed);
  EXPECT_TRUE(network.Connects().empty());
  EXPECT_EQ(Ask(Connect(), "PROMOTE ALL\r\n"), "+OK\r\n");
  EXPECT_TRUE(redis->closed);
}

TEST_F(ServerReplicationTest, TellsTheRedisWhereItServes) {
  Start({{"replicaof", "10.0.0.1 7000"},
         {"replica-announce-ip", "10.0.0.9"},
         {"replica-announce-port", "7001"}});
  const std::string said = Ask(MeetRedis(), "+PONG\r\n");
  EXPECT_NE(said.find("listening-port\r\n$4\r\n7001\r\n"), std::string::npos) << said;
  EXPECT_NE(said.find("ip-address\r\n$8\r\n10.0.0.9\r\n"), std::string::npos) << said;
}

TEST_F(ServerReplicationTest, ResetStatCountsSyncsFromZero) {
  Start();
  const SimPeerPtr replica = ConnectReplica();
  const SimPeerPtr peer = Connect();
  EXPECT_NE(Ask(peer, "INFO stats\r\n").find("\nsync_full:1\r"), std::string::npos);
  EXPECT_EQ(Ask(peer, "CONFIG RESETSTAT\r\n"), "+OK\r\n");
  EXPECT_NE(Ask(peer, "INFO stats\r\n").find("\nsync_full:0\r"), std::string::npos);
}

TEST_F(ServerReplicationTest, ARecordIsSentToReplicasBeforeItsReply) {
  Start();
  const SimPeerPtr replica = ConnectReplica();
  const SimPeerPtr client = Connect();
  std::string replicated;
  client->before_write = [&] { replicated = replica->Take(); };
  EXPECT_EQ(Ask(client, "SET colour green\r\n"), "+OK\r\n");
  EXPECT_NE(replicated.find("green"), std::string::npos);
}

class SlideBatchingTest : public ServerReplicationTest {
 protected:
  SlideBatchingTest() {
    Start();
    replica = ConnectReplica();
    client = Connect();
    Ask(client, "SESSION.POLICY web SET quantum-ms 1\r\nSESSION.PUT web " + token + " ana\r\n");
  }

  /// Sends `requests` when the session's next extension is due. Returns whether a batch waits.
  bool WaitsAfter(const std::string& requests) {
    network.Pass(1);
    Ask(client, requests);
    return replica->corked;
  }

  const std::string token = "JDqhLwmGSItipfuNupt0gwl000000000001";
  const std::string read = "SESSION.GET " + token + "\r\n";
  SimPeerPtr replica;
  SimPeerPtr client;
};

// The kernel must have each extension at once, so that a crash of the process does not lose it.
TEST_F(SlideBatchingTest, ExtensionsWaitInTheKernelUntilTheFirstIsDue) {
  for (TimeMs waited_ms = 0; waited_ms < SlideBatching::kDelayMaxMs; ++waited_ms) {
    replica->Take();
    EXPECT_TRUE(WaitsAfter(read + "GET other\r\n"));
    EXPECT_NE(replica->Take(), "");
  }
  EXPECT_FALSE(WaitsAfter("PING\r\n"));
}

TEST_F(SlideBatchingTest, NothingElseWaitsWithThem) {
  const std::vector<std::string> others{"SET k v\r\n" + read, "SESSION.TOUCH " + token + "\r\n",
                                        "PUBLISH news hello\r\n" + read,
                                        "MULTI\r\n" + read + "SET k v\r\nEXEC\r\n", "WAIT 1 0\r\n"};
  for (const std::string& requests : others) {
    EXPECT_TRUE(WaitsAfter(read));
    EXPECT_FALSE(WaitsAfter(requests)) << requests;
  }
}

TEST_F(ServerReplicationTest, AReadSeesTheRecordsThatArriveInTheSamePoll) {
  Start({{"replicaof", "10.0.0.1 7000"}});
  const SimPeerPtr primary = network.LetConnect();
  Ask(primary, "+OK\r\n");
  const uint64_t last = shard.newest().sequence;
  std::string bytes;
  AppendWelcome(bytes, MessageKind::kContinue,
                {kProtocolVersion, std::string(40, 'a'), replication->lineage(), last, last});
  Ask(primary, std::exchange(bytes, {}));
  WriteBatch batch;
  batch.PutString(0, shard.keys().Ref("colour"), "green", kNoDeadline);
  AppendRecord(bytes, {.sequence = last + 1, .epoch = 1, .time_ms = shard.now()}, batch.bytes());
  primary->Send(bytes);
  EXPECT_EQ(Ask(Connect(), "GET colour\r\n"), "$5\r\ngreen\r\n");
}

class LostPrimaryTest : public ServerReplicationTest {
 protected:
  LostPrimaryTest() {
    Start({{"replicaof", "10.0.0.1 7000"}});
    client = Connect();
  }

  /// Accepts the replica's connection. `missed` is the number of records that it lacks.
  void Accept(uint64_t missed = 0) {
    primary = network.LetConnect();
    Ask(primary, "+OK\r\n");
    const uint64_t last = shard.newest().sequence;
    std::string bytes;
    AppendWelcome(
        bytes, MessageKind::kContinue,
        {kProtocolVersion, std::string(40, 'a'), replication->lineage(), last, last + missed});
    Ask(primary, bytes);
  }
  void SendHeartbeat(TimeMs behind_ms = 0, std::optional<TimeMs> lost_ms = std::nullopt) {
    std::string bytes;
    if (lost_ms) AppendLost(bytes, *lost_ms);
    AppendHeartbeat(
        bytes, {.newest = shard.newest().sequence, .now_ms = shard.now(), .behind_ms = behind_ms});
    Ask(primary, bytes);
  }
  void SendRecord() {
    std::string bytes;
    AppendRecord(bytes,
                 {.sequence = shard.newest().sequence + 1, .epoch = 1, .time_ms = shard.now()}, "");
    Ask(primary, bytes);
  }
  bool Refuses(const std::string& request) {
    return Ask(client, request + "\r\n").find("MASTERDOWN This replica") != std::string::npos;
  }

  const std::string token = "JDqhLwmGSItipfuNupt0gwl000000000001";
  const std::string read = "SESSION.GET " + token;
  SimPeerPtr client;
  SimPeerPtr primary;
};

TEST_F(LostPrimaryTest, SessionsAreRefusedAfterThreeSecondsOfSilence) {
  Accept();
  for (int i = 0; i < 10; ++i) {
    SendHeartbeat();
    network.Pass(2900);
    EXPECT_FALSE(Refuses(read));
  }
  network.Pass(100);
  EXPECT_TRUE(Refuses(read));
  SendHeartbeat();
  EXPECT_FALSE(Refuses(read));
}

// A new session command that only reads must be refused too, unless it is added here.
TEST_F(LostPrimaryTest, AllReadsOfSessionsAreRefusedButNoOthers) {
  for (const auto& command : registry.commands()) {
    const CommandSpec& spec = *command->spec;
    if ((spec.flags & kReadonly) == 0) continue;
    std::string request(spec.name);
    for (int i = 1; i < std::abs(spec.arity); ++i) request += " 0";
    const bool counts = spec.name == "session.stats" || spec.name == "session.namespaces";
    EXPECT_EQ(Refuses(request), spec.name.starts_with("session.") && !counts) << spec.name;
  }
  EXPECT_FALSE(Refuses("SESSION.POLICY web"));
}

TEST_F(LostPrimaryTest, NoTransactionOrLagLimitGetsAroundIt) {
  Accept();
  SendHeartbeat();
  EXPECT_EQ(Ask(client, "CLIENT MAX-LAG 0\r\nMULTI\r\n" + read + "\r\n"),
            "+OK\r\n+OK\r\n+QUEUED\r\n");
  network.Pass(3000);
  EXPECT_TRUE(Refuses("EXEC"));
  EXPECT_EQ(Ask(client, "MULTI\r\nGET k\r\nEXEC\r\n"), "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
  EXPECT_TRUE(Refuses("REPLICAOF 10.0.0.2 7000\r\n" + read)) << "a new link gains no time";
  EXPECT_FALSE(Refuses("REPLICAOF NO ONE\r\n" + read));
}

TEST_F(LostPrimaryTest, ReadsBeginOnceTheReplicaHasCaughtUp) {
  EXPECT_TRUE(Refuses(read)) << "data from before the start may be of any age";
  Accept(2);
  SendHeartbeat();
  SendRecord();
  EXPECT_TRUE(Refuses(read));
  SendRecord();
  EXPECT_FALSE(Refuses(read));
}

TEST_F(LostPrimaryTest, AChainedReplicaCountsFromTheLossAtTheTop) {
  Accept();
  EXPECT_TRUE(Refuses(read)) << "the first heartbeat tells whether the peer has a primary";
  SendHeartbeat(2000);  // as 0.7.0 sends it
  EXPECT_FALSE(Refuses(read));
  SendHeartbeat(3000);
  SendRecord();
  EXPECT_TRUE(Refuses(read));
  SendHeartbeat(3'600'000, 50);  // the peer is a delayed replica
  EXPECT_FALSE(Refuses(read));
  SendHeartbeat(50, std::numeric_limits<TimeMs>::max());  // the peer has just restarted
  EXPECT_TRUE(Refuses(read));
}

}  // namespace
}  // namespace cloakroom
