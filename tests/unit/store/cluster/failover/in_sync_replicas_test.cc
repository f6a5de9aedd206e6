#include "store/cluster/failover/in_sync_replicas.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

class ReplicasInStepTest : public testing::Test {
 protected:
  /// Makes records, and lets the replicas `confirming` confirm them.
  void Pass(TimeMs span_ms, const std::vector<NodeId>& confirming) {
    for (; span_ms > 0; span_ms -= 10) {
      clock.Advance(10);
      replicas->Wrote(++newest);
      for (const NodeId node : confirming) replicas->Confirmed(node, 10 + node, newest);
    }
  }
  [[nodiscard]] bool Change() { return replicas->Change(++version, shard, {}); }
  [[nodiscard]] bool IsInStep(NodeId node) const { return shard.replicas[node - 1].in_sync; }

  ManualClock clock;
  TopologyShard shard = ClusterTopology().shards[0];
  uint64_t version = 1;
  uint64_t newest = 100;
  std::optional<InSyncReplicas> replicas{std::in_place, clock, shard, 100};
};

TEST_F(ReplicasInStepTest, EveryReplicaMustConfirm) {
  replicas->Wrote(110);
  replicas->Confirmed(2, 12, 110);
  EXPECT_EQ(replicas->CommitIndex(), 0U);
  replicas->Confirmed(3, 13, 105);
  EXPECT_EQ(replicas->CommitIndex(), 105U);
  replicas->Confirmed(3, 13, 103);  // a late message
  EXPECT_EQ(replicas->CommitIndex(), 105U);
}

TEST_F(ReplicasInStepTest, ALateReplicaIsStruckOutAndStillAwaited) {
  Pass(900, {2});
  EXPECT_FALSE(Change());
  Pass(200, {2});
  ASSERT_TRUE(Change());
  EXPECT_TRUE(IsInStep(2));
  EXPECT_FALSE(IsInStep(3));
  EXPECT_EQ(shard.replicas[2].out_sequence, newest);
  // Another primary could still be chosen by the old list.
  EXPECT_EQ(replicas->CommitIndex(), 0U);
  replicas->OnTopologyChanged(version, shard);
  EXPECT_EQ(replicas->CommitIndex(), newest);
}

TEST_F(ReplicasInStepTest, ABusyReplicaGetsFiveSecondsMore) {
  for (int notices = 0; notices < 59; ++notices) {
    Pass(100, {2});
    replicas->OnBusy(3);
    ASSERT_FALSE(Change());
  }
  Pass(200, {2});
  EXPECT_TRUE(Change());
}

TEST_F(ReplicasInStepTest, TheRecordOfALongCommandMayTakeAsLongToArrive) {
  Pass(10, {2, 3});
  replicas->OnOwnStall(3'000'000);
  Pass(3000, {});
  replicas->SetAwaited(newest);
  EXPECT_FALSE(Change());
  EXPECT_TRUE(replicas->WasAnyBusy(1000));
  Pass(1100, {});
  EXPECT_FALSE(replicas->WasAnyBusy(1000));
  EXPECT_TRUE(Change());
}

TEST_F(ReplicasInStepTest, AReplicaIsStruckOutSoonerWhileAnAnswerWaits) {
  replicas->Confirmed(2, 12, newest);
  replicas->Confirmed(3, 13, newest);
  Pass(100, {2});
  replicas->SetAwaited(newest);
  EXPECT_FALSE(Change());
  Pass(150, {2});
  EXPECT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

TEST_F(ReplicasInStepTest, TheLastReplicaGetsTheFullTime) {
  shard.replicas[2].in_sync = false;
  replicas.emplace(clock, shard, newest);
  replicas->Confirmed(2, 12, newest);
  Pass(500, {});
  replicas->SetAwaited(newest);
  EXPECT_FALSE(Change());
  Pass(600, {});
  EXPECT_TRUE(Change());
  EXPECT_FALSE(IsInStep(2));
  replicas->OnTopologyChanged(version, shard);
  EXPECT_EQ(replicas->CommitIndex(), std::nullopt);
}

// Otherwise a short trouble of the network would leave the primary alone.
TEST_F(ReplicasInStepTest, OfTwoLateReplicasOneGetsTheFullTime) {
  replicas->Confirmed(2, 12, newest);
  replicas->Confirmed(3, 13, newest);
  Pass(100, {});
  replicas->SetAwaited(newest);
  Pass(150, {});
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(2));
  EXPECT_TRUE(IsInStep(3));
}

// During a long command the primary sends nothing.
TEST_F(ReplicasInStepTest, AReplicaIsNotLateBecauseOfThePrimary) {
  Pass(3000, {});
  replicas->ResetLagTimer();
  EXPECT_FALSE(Change());
  Pass(900, {});
  EXPECT_FALSE(Change());
  Pass(200, {});
  EXPECT_TRUE(Change());
}

// Between two lists without a common replica, a promise could be kept by nobody.
TEST_F(ReplicasInStepTest, NothingIsPromisedWhileNoReplicaStays) {
  shard.replicas[2].in_sync = false;
  replicas.emplace(clock, shard, newest);
  replicas->Confirmed(2, 12, newest);
  EXPECT_EQ(replicas->CommitIndex(), newest);
  const uint64_t promised = newest;
  Pass(1100, {});
  ASSERT_TRUE(Change());
  replicas->Confirmed(2, 12, newest);
  EXPECT_EQ(replicas->CommitIndex(), promised);
}

TEST_F(ReplicasInStepTest, AReplicaIsTakenInWhenItHasEverything) {
  shard.replicas[2].in_sync = false;
  replicas.emplace(clock, shard, newest);
  Pass(200, {2});
  EXPECT_EQ(replicas->CommitIndex(), newest);
  replicas->Confirmed(3, 77, newest - 15);
  EXPECT_FALSE(Change()) << "it lacks what was promised";
  replicas->Confirmed(3, 77, newest);
  ASSERT_TRUE(Change());
  EXPECT_TRUE(IsInStep(3));
  EXPECT_EQ(shard.replicas[2].incarnation, 77U);
}

// It would take over an old state, or hold up the promises of the others.
// A logout or a login may have been answered, because no other node could take over.
TEST_F(ReplicasInStepTest, TheFirstReplicaMustHaveWhatWasAnsweredAlone) {
  shard.replicas[1].in_sync = shard.replicas[2].in_sync = false;
  replicas.emplace(clock, shard, newest);
  Pass(50, {2});
  Pass(10, {});
  EXPECT_EQ(replicas->CommitIndex(), std::nullopt);
  EXPECT_FALSE(Change());
  const uint64_t answered = newest;
  EXPECT_EQ(replicas->CommitIndex(), 100U) << "further answers wait";
  Pass(10, {});
  EXPECT_FALSE(replicas->IsJoinDue());
  replicas->Confirmed(2, 12, answered);
  EXPECT_TRUE(replicas->IsJoinDue());
  EXPECT_TRUE(Change());
  EXPECT_TRUE(IsInStep(2));
}

TEST_F(ReplicasInStepTest, AnswersDoNotWaitLongForAReplicaThatFailsToJoin) {
  shard.replicas[1].in_sync = shard.replicas[2].in_sync = false;
  replicas.emplace(clock, shard, newest);
  Pass(50, {2});
  Pass(10, {});
  EXPECT_FALSE(Change());
  Pass(210, {});
  EXPECT_FALSE(Change());
  EXPECT_EQ(replicas->CommitIndex(), std::nullopt);
}

TEST_F(ReplicasInStepTest, ADelayedReplicaIsNeverInStep) {
  Pass(100, {2, 3});
  ASSERT_TRUE(replicas->Change(++version, shard, {}, {3}));
  EXPECT_FALSE(IsInStep(3));
  replicas->OnTopologyChanged(version, shard);
  Pass(100, {2, 3});
  EXPECT_FALSE(replicas->Change(++version, shard, {}, {3}));
}

TEST_F(ReplicasInStepTest, TheLagTimerCanBeResetForNewRecordsAlone) {
  for (int command = 0; command < 5; ++command) {
    Pass(300, {});
    replicas->OnOwnStall(200'000);
  }
  EXPECT_TRUE(Change()) << "the first records are old by now";
}

TEST_F(ReplicasInStepTest, AReplicaWithANewIncarnationIsStruckOut) {
  replicas->Confirmed(2, 12, newest);
  replicas->Confirmed(3, 13, newest);
  EXPECT_FALSE(Change());
  replicas->Confirmed(3, 14, newest);
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

// After an unknown outcome, the same change is proposed again.
TEST_F(ReplicasInStepTest, AChangeIsRepeatedUntilItsOutcomeIsKnown) {
  const TopologyShard before = shard;
  Pass(1100, {2});
  ASSERT_TRUE(Change());
  shard = before;
  replicas->Confirmed(3, 13, newest);
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

}  // namespace
}  // namespace cloakroom
