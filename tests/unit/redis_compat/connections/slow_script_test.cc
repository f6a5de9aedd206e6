// What other clients get while a script runs for long.

#include "tests/unit/redis_compat/server/server_fixture.h"

namespace cloakroom {
namespace {

class SlowScriptTest : public ServerTest {
 protected:
  static constexpr std::string_view kForever = "EVAL \"while true do end\" 0\r\n";

  void SetUp() override {
    Start({{"busy-reply-threshold", "1"}});
    runs = Connect();
    other = Connect();
    clock.Tick(20);  // otherwise the script would never find that it is slow
  }
  /// Sends `bytes`, which end with a script, and lets the server work until others get BUSY.
  void Begin(std::string_view bytes) {
    runs->Send(bytes);
    for (int i = 0; i < 100 && !server->dispatcher().busy(); ++i) network.Poll();
    ASSERT_TRUE(server->dispatcher().busy());
  }
  /// Sends `bytes` while the script runs, and returns the reply.
  std::string AskMeanwhile(const SimPeerPtr& peer, std::string_view bytes) {
    peer->Send(bytes);
    for (int i = 0; i < 3; ++i) network.Poll();
    return peer->Take();
  }
  void Kill() {
    EXPECT_EQ(AskMeanwhile(Connect(), "SCRIPT KILL\r\n"), "+OK\r\n");
    network.Settle();
    EXPECT_FALSE(server->dispatcher().busy());
  }

  SimPeerPtr runs;
  SimPeerPtr other;
};

// Otherwise UNWATCH would take the protection from the transaction that it is a part of.
TEST_F(SlowScriptTest, CommandsOfATransactionAreQueued) {
  Ask(other, "SET k 1\r\nWATCH k\r\nMULTI\r\n");
  Begin("SET k 2\r\n" + std::string(kForever));
  EXPECT_EQ(AskMeanwhile(other, "UNWATCH\r\nSCRIPT KILL\r\n"), "+QUEUED\r\n+QUEUED\r\n");
  Kill();
  EXPECT_EQ(Ask(other, "EXEC\r\n"), "*-1\r\n");
}

// Its command has begun before the script.
TEST_F(SlowScriptTest, AClientThatWaitsGetsItsReplyAfterTheScript) {
  EXPECT_EQ(Ask(other, "WAIT 1 50\r\n"), "");
  Begin(kForever);
  clock.Advance(100);
  EXPECT_EQ(AskMeanwhile(other, ""), "");
  Kill();
  EXPECT_EQ(other->Take(), ":0\r\n");
}

TEST_F(SlowScriptTest, AClientThatWasResumedJustBeforeTheScriptWaitsOn) {
  EXPECT_EQ(Ask(other, "WAIT 1 50\r\n"), "");
  Begin("CLIENT UNPAUSE\r\n" + std::string(kForever));  // resumes all who wait
  EXPECT_EQ(AskMeanwhile(other, ""), "");
  Kill();
  clock.Advance(100);
  network.Settle();
  EXPECT_EQ(other->Take(), ":0\r\n");
}

}  // namespace
}  // namespace cloakroom
