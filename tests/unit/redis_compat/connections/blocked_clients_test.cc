#include <gtest/gtest.h>

#include <string>

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class BlockedClientsTest : public ServerTest {
 protected:
  void SetUp() override {
    Start();
    other = Connect();
  }
  /// Connects a new client, sends `request`, and expects it to block.
  SimPeerPtr Block(const std::string& request) {
    SimPeerPtr peer = Connect();
    EXPECT_EQ(Ask(peer, request + "\r\n"), "");
    return peer;
  }
  static std::string Popped(char key, char element) {
    return std::string("*2\r\n$1\r\n") + key + "\r\n$1\r\n" + element + "\r\n";
  }

  SimPeerPtr other;
};

TEST_F(BlockedClientsTest, BlockedClientIsServedBeforeTheCommandAfterThePush) {
  const SimPeerPtr first = Block("BLPOP j k k 0\r\nPING");
  const SimPeerPtr second = Block("BLPOP k 0");
  EXPECT_EQ(Ask(other, "RPUSH k a\r\nLLEN k\r\n"), ":1\r\n:0\r\n");
  EXPECT_EQ(first->Take(), Popped('k', 'a') + "+PONG\r\n");
  EXPECT_EQ(second->Take(), "");
  EXPECT_EQ(Ask(other, "RPUSH j b\r\nRENAME j k\r\n"), ":1\r\n+OK\r\n");
  EXPECT_EQ(second->Take(), Popped('k', 'b'));
}

TEST_F(BlockedClientsTest, BlockedClientKeepsItsQueuePositionAfterASpuriousWakeup) {
  const SimPeerPtr first = Block("BLPOP k 0");
  other->Send("RPUSH k a\r\nLLEN k\r\n");
  server->iteration().waiters().WakeAll();
  network.Pass(1);
  EXPECT_EQ(other->Take(), ":1\r\n:0\r\n");
  EXPECT_EQ(first->Take(), Popped('k', 'a'));
}

TEST_F(BlockedClientsTest, BlockedClientIgnoresTransientKeysAndKeysOfAnotherType) {
  const SimPeerPtr list = Block("BLPOP k 0");
  const SimPeerPtr sorted = Block("BZPOPMIN k 0");
  Ask(other, "MULTI\r\nRPUSH k a\r\nDEL k\r\nEXEC\r\nZADD k 1 m\r\nSET k v\r\n");
  EXPECT_EQ(sorted->Take(), "*3\r\n$1\r\nk\r\n$1\r\nm\r\n$1\r\n1\r\n");
  EXPECT_EQ(list->Take(), "");
}

TEST_F(BlockedClientsTest, BlockingCommandTimesOutNoEarlierThanRequested) {
  const SimPeerPtr late = Block("BLPOP k 2");
  const SimPeerPtr soon = Block("BLMOVE k j LEFT LEFT 0.5\r\nPING");
  network.Pass(500);
  EXPECT_EQ(soon->Take(), "");
  network.Pass(2);
  EXPECT_EQ(soon->Take(), "*-1\r\n+PONG\r\n");
  EXPECT_EQ(late->Take(), "");
  network.Pass(1500);
  EXPECT_EQ(late->Take(), "*-1\r\n");
}

TEST_F(BlockedClientsTest, BlpopConsumesNoElementAfterItsClientDisconnects) {
  const SimPeerPtr gone = Block("BLPOP k 0\r\n" + Times(20'000, "PING\r\n"));
  gone->ended = true;
  network.Settle();
  EXPECT_EQ(Ask(other, "RPUSH k a\r\nLLEN k\r\nCLIENT PAUSE 100 WRITE\r\n"), ":1\r\n:1\r\n+OK\r\n");
  const SimPeerPtr paused = Block("BLPOP k 0");
  paused->ended = true;
  network.Pass(200);
  EXPECT_EQ(Ask(other, "LLEN k\r\n"), ":1\r\n");
}

TEST_F(BlockedClientsTest, XreadServesEveryReaderWhoseIdIsPassed) {
  Ask(other, "XADD k 1-0 f old\r\n");
  const SimPeerPtr ahead = Block("XREAD BLOCK 0 STREAMS k 5-0");
  const SimPeerPtr first = Block("XREAD COUNT 1 BLOCK 0 STREAMS j k $ $");
  const SimPeerPtr second = Block("XREAD BLOCK 0 STREAMS k 1-0");
  Ask(other, "XADD k 2-0 f v\r\n");
  const std::string entry = "*1\r\n*2\r\n$1\r\nk\r\n*1\r\n*2\r\n$3\r\n2-0\r\n" + Popped('f', 'v');
  EXPECT_EQ(ahead->Take(), "");
  EXPECT_EQ(first->Take(), entry);
  EXPECT_EQ(second->Take(), entry);
}

TEST_F(BlockedClientsTest, XreadKeepsItsTimeoutWhenOlderEntriesArrive) {
  const SimPeerPtr reader = Block("XREAD BLOCK 500 STREAMS k 5-0");
  network.Pass(300);
  Ask(other, "XADD k 1-0 f v\r\n");
  EXPECT_EQ(reader->Take(), "");
  network.Pass(205);
  EXPECT_EQ(reader->Take(), "*-1\r\n");
}

}  // namespace
}  // namespace cloakroom
