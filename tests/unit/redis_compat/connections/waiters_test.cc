#include "redis_compat/connections/waiters.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class WaitersTest : public ServerTest {
 protected:
  void SetUp() override { Start(); }
  SimPeerPtr Suspended(const std::string& request) {
    SimPeerPtr peer = Connect();
    EXPECT_EQ(Ask(peer, request + "\r\n"), "");
    return peer;
  }
  /// Returns the total number of handler runs for the clients whose last command is `command`.
  uint64_t Runs(std::string_view command) {
    uint64_t runs = 0;
    server->control().clients.ForEach([&](const ClientState& client) {
      if (client.usage.last_command == command) runs += client.usage.commands;
    });
    return runs;
  }
};

TEST_F(WaitersTest, EventWakesOnlyTheClientsThatWaitForIt) {
  const SimPeerPtr pop = Suspended("BLPOP k 0"), wait = Suspended("WAIT 1 0"), other = Connect();
  Waiters& waiters = server->iteration().waiters();
  waiters.Wake(await::Slot{});
  waiters.Wake(await::RemoteCall{1});
  waiters.Wake(await::Event::kSaveEnded);
  EXPECT_EQ(Ask(other, "CLIENT UNPAUSE\r\n"), "+OK\r\n");
  EXPECT_EQ(Runs("wait"), 1U);
  waiters.Wake(await::Event::kAcknowledged);
  network.Pass(1);
  EXPECT_EQ(Runs("wait"), 2U);
  EXPECT_EQ(Runs("blpop"), 1U);
  waiters.WakeAll();
  network.Pass(1);
  EXPECT_EQ(Runs("blpop"), 2U);
}

TEST_F(WaitersTest, TimeoutWakesOnlyItsOwnClient) {
  const SimPeerPtr late = Suspended("WAIT 1 200"), soon = Suspended("WAIT 1 50");
  network.Pass(49);
  EXPECT_EQ(soon->Take(), "");
  network.Pass(1);
  EXPECT_EQ(soon->Take(), ":0\r\n");
  EXPECT_EQ(Runs("wait"), 3U);
  network.Pass(150);
  EXPECT_EQ(late->Take(), ":0\r\n");
}

TEST_F(WaitersTest, ClientPauseDoesNotResetTheTimeoutsOfWaitingClients) {
  const SimPeerPtr wait = Suspended("WAIT 1 50"), pop = Suspended("BLPOP k 0.05");
  EXPECT_EQ(Ask(Connect(), "CLIENT PAUSE 100\r\n"), "+OK\r\n");
  server->iteration().waiters().WakeAll();
  network.Pass(60);
  EXPECT_EQ(pop->Take(), "*-1\r\n");
  EXPECT_EQ(wait->Take(), "");
  network.Pass(41);
  EXPECT_EQ(wait->Take(), ":0\r\n");
}

}  // namespace
}  // namespace cloakroom
