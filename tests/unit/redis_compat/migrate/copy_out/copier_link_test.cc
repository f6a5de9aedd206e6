#include "redis_compat/migrate/copy_out/copier_link.h"

#include "tests/support/sim_network.h"
#include "tests/unit/redis_compat/migrate/copy_out/copier_fixture.h"

namespace cloakroom {
namespace {

using CopyState = CopyStatus::State;

/// A link on a simulated network, with the turns of a server around it.
class CopierLinkTest : public CopierTest {
 protected:
  CopierLinkTest() {
    copier.reset();
    network.SetIteration([this] {
      source.shard.BeginIteration();
      return link != nullptr && link->Iterate(source.shard.now());
    });
  }
  void TearDown() override { link.reset(); }

  void Begin(bool resumes = false) {
    CopierLink::Options options{
        .target = {"redis.example", 6379}, .copier = {}, .job = 7, .resumes = resumes};
    options.copier.owners = {"owner"};
    options.copier.run = "run";
    link = std::make_unique<CopierLink>(source.clock, network, network, source.shard.keys(),
                                        std::move(options), [this] { ++changes; });
  }
  void Accept() {
    peer = network.LetConnect();
    redis.RunAs(redis.client(), {"DISCARD"});
  }
  /// Lets the Redis answer until no more commands arrive.
  void Talk() {
    for (int silent = 0; silent < 3;) {
      network.Settle(100);
      unread += peer->Take();
      Execute();
      silent = replies.empty() ? silent + 1 : 0;
      peer->Send(std::exchange(replies, {}));
    }
  }
  [[nodiscard]] CopyState Now() const { return link->status().state; }

  SimNetwork network{source.clock};
  std::unique_ptr<CopierLink> link;
  SimPeerPtr peer;
  int changes = 0;
};

TEST_F(CopierLinkTest, CopiesPausesAndGoesOn) {
  source.Run("SET", "k", "v");
  Begin();
  EXPECT_EQ(Now(), CopyState::kConnecting);
  Accept();
  Talk();
  EXPECT_EQ(Now(), CopyState::kFollowing);
  EXPECT_EQ(link->status().target, "redis.example:6379/0");
  peer->Break();
  network.Settle(100);
  EXPECT_EQ(Now(), CopyState::kPaused);
  EXPECT_EQ(link->status().error, "the connection broke");
  source.Run("SET", "k2", "v");
  network.Pass(1000);
  network.RefuseConnect();
  network.Settle(100);
  EXPECT_EQ(link->status().error, "connection refused");
  network.Pass(1000);
  Accept();
  Talk();
  EXPECT_EQ(Now(), CopyState::kFollowing);
  EXPECT_EQ(link->status().error, "");
  EXPECT_EQ(Found()[0].size(), 2U);
  EXPECT_EQ(link->status().copies, 1U);
  EXPECT_GE(changes, 3) << "waiting clients are woken";
}

TEST_F(CopierLinkTest, FailsForGoodWhereItCannotBegin) {
  Begin();
  network.RefuseConnect();
  network.Settle(100);
  EXPECT_EQ(Now(), CopyState::kFailed);
  EXPECT_EQ(link->status().error, "connection refused");
  network.Pass(5000);
  EXPECT_TRUE(network.Connects().empty());
}

// After a restart of this server, the Redis may not be available yet.
TEST_F(CopierLinkTest, AResumedCopyTriesAgainUntilItCanBegin) {
  source.Run("SET", "k", "v");
  Begin(/*resumes=*/true);
  EXPECT_EQ(Now(), CopyState::kConnecting);
  network.RefuseConnect();
  network.Settle(100);
  EXPECT_EQ(Now(), CopyState::kPaused);
  EXPECT_EQ(link->status().error, "connection refused");
  network.Pass(1000);
  Accept();
  Talk();
  EXPECT_EQ(Now(), CopyState::kFollowing);
  EXPECT_EQ(Found()[0].size(), 1U);
}

TEST_F(CopierLinkTest, StopsWhenAllHasArrived) {
  Begin();
  Accept();
  Talk();
  source.Run("SET", "late", "v");
  link->Finish();
  EXPECT_EQ(Now(), CopyState::kStopping);
  Talk();
  EXPECT_EQ(Now(), CopyState::kStopped);
  EXPECT_EQ(link->status().error, "");
  EXPECT_EQ(Found()[0].size(), 1U);
  EXPECT_TRUE(peer->closed);
}

// Without a connection, nobody knows when the rest could be sent.
TEST_F(CopierLinkTest, StopsAtOnceWithoutAConnectionAndSaysSo) {
  Begin();
  Accept();
  Talk();
  peer->Break();
  network.Settle(100);
  link->Finish();
  EXPECT_EQ(Now(), CopyState::kStopped);
  EXPECT_EQ(link->status().error, "the connection broke");
}

// Commands that the Redis does not read are neither made nor kept by the copier.
TEST_F(CopierLinkTest, ASlowRedisCostsNoMemory) {
  for (int i = 0; i < 5000; ++i) source.Run("SET", "k" + std::to_string(i), std::string(1000, 'x'));
  Begin();
  Accept();
  peer->window_bytes = 1000;
  network.Settle(100);
  static_cast<void>(peer->Take());
  // To SELECT, INFO, GET, SELECT, INFO.
  peer->Send("+OK\r\n$0\r\n\r\n$-1\r\n+OK\r\n$0\r\n\r\n");
  network.Settle(100);
  for (int i = 0; i < 5000; ++i) source.Run("SET", "k" + std::to_string(i), "y");
  network.Settle(100);
  EXPECT_LT(link->status().sent, 300U);
  EXPECT_LE(link->status().waiting, 5000U);
  peer->window_bytes = SIZE_MAX;
  Talk();
  EXPECT_EQ(Found(), Expected());
}

}  // namespace
}  // namespace cloakroom
