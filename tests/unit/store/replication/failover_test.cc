// A planned failover, up to the moment when the replica is asked. The simulation of replication has
// the rest.

#include "store/replication/failover.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>

#include "tests/support/manual_clock.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

constexpr TimeMs kTimeoutMs = 100;
const PeerAddress kTarget{"10.0.0.2", 7001};

/// Notes what a failover does to its node.
struct FakeNode final : Failover::Node {
  bool CanLogIn(const Ack& /*replica*/) const override { return true; }
  std::unique_ptr<ReplicaLink> Ask(const PeerAddress& replica) override {
    asked = replica;
    return nullptr;
  }
  Result<void> RecordAsked(const PeerAddress& replica, bool forced) override {
    if (disk_fails) return Fail(Code::kIo, "the disk has failed");
    noted = replica;
    EXPECT_TRUE(forced);
    EXPECT_FALSE(asked) << "the note must be on disk before the replica is asked";
    return {};
  }
  void RecordNotAsked() override { noted.reset(); }
  void HoldWrites(bool held) override { holds_writes = held; }
  bool RepliesAreSettled() override { return settled; }
  void StopServing() override { ADD_FAILURE() << "nobody was asked"; }
  Result<void> ServeAgain() override { return {}; }

  std::optional<PeerAddress> asked;
  std::optional<PeerAddress> noted;
  bool holds_writes = false;
  bool settled = true;
  bool disk_fails = false;
};

class FailoverTest : public testing::Test {
 protected:
  /// Begins a failover that is forced after kTimeoutMs, and lets that time pass.
  void BeginForced() {
    failover.Begin({.target = kTarget, .timeout_ms = kTimeoutMs, .forced = true});
    failover.Step();
    EXPECT_EQ(failover.role(), Role::kHandingOver);
    EXPECT_EQ(failover.state(), FailoverState::kWaitingForSync);
    EXPECT_TRUE(node.holds_writes);
    EXPECT_FALSE(node.asked);
    clock.Advance(kTimeoutMs);
  }
  void ExpectPrimary() {
    EXPECT_EQ(failover.role(), Role::kPrimary);
    EXPECT_EQ(failover.state(), FailoverState::kNone);
    EXPECT_FALSE(node.holds_writes);
    EXPECT_FALSE(node.noted);
  }

  ManualClock clock;
  SeededRandom random{1};
  Shard shard{clock, random, {}};
  Lineage lineage = Lineage::Of(HistoryId{}, 1);
  const std::string self = std::string(40, 'p');
  ReplicationStreams feeds{
      clock, nullptr, shard, nullptr, lineage, self, {.wake = [] {}, .acknowledged = [] {}}};
  FakeNode node;
  Failover failover{clock, shard, feeds, node};
};

TEST_F(FailoverTest, WithoutReplicasItEndsAndWritesContinue) {
  failover.Begin({});
  EXPECT_TRUE(node.holds_writes);
  failover.Step();
  ExpectPrimary();
}

TEST_F(FailoverTest, ItCanBeAbortedWhileItWaits) {
  failover.Begin({.target = kTarget, .timeout_ms = kTimeoutMs, .forced = true});
  failover.Abort();
  ExpectPrimary();
}

TEST_F(FailoverTest, AForcedOneAsksItsTargetAfterTheTimeout) {
  BeginForced();
  failover.Step();
  EXPECT_EQ(failover.state(), FailoverState::kInProgress);
  EXPECT_EQ(node.noted, kTarget);
  EXPECT_EQ(node.asked, kTarget);
  EXPECT_TRUE(failover.take_over_request()->forced);
}

// A client may still get the error that its login has reached too few replicas. But it must not
// hold up the failover for ever.
TEST_F(FailoverTest, RepliesThatWaitForReplicasDelayItForALimitedTime) {
  node.settled = false;
  BeginForced();
  failover.Step();
  EXPECT_FALSE(node.asked);
  clock.Advance(2 * Failover::kSettleUs / 1000);
  failover.Step();
  EXPECT_EQ(node.asked, kTarget);
}

// Without the note, a restart would make this node the primary beside the one that was asked.
TEST_F(FailoverTest, NobodyIsAskedIfThatCannotBeNotedOnDisk) {
  node.disk_fails = true;
  BeginForced();
  failover.Step();
  EXPECT_FALSE(node.asked);
  ExpectPrimary();
}

}  // namespace
}  // namespace cloakroom
