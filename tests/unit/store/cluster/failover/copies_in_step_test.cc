#include "store/cluster/failover/copies_in_step.h"

#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

class CopiesInStepTest : public testing::Test {
 protected:
  /// Makes records, and lets the copies `confirming` confirm them.
  void Pass(TimeMs span_ms, const std::vector<NodeId>& confirming) {
    for (; span_ms > 0; span_ms -= 10) {
      clock.Advance(10);
      copies->Wrote(++newest);
      for (const NodeId node : confirming) copies->Confirmed(node, 10 + node, newest);
    }
  }
  [[nodiscard]] bool Change() { return copies->Change(++version, shard, {}); }
  [[nodiscard]] bool IsInStep(NodeId node) const { return shard.copies[node - 1].in_step; }

  ManualClock clock;
  TopologyShard shard = ClusterTopology().shards[0];
  uint64_t version = 1;
  uint64_t newest = 100;
  std::optional<CopiesInStep> copies{std::in_place, clock, shard, 100};
};

TEST_F(CopiesInStepTest, EveryCopyMustConfirm) {
  copies->Wrote(110);
  copies->Confirmed(2, 12, 110);
  EXPECT_EQ(copies->Promised(), 0U);
  copies->Confirmed(3, 13, 105);
  EXPECT_EQ(copies->Promised(), 105U);
  copies->Confirmed(3, 13, 103);  // a late message
  EXPECT_EQ(copies->Promised(), 105U);
}

TEST_F(CopiesInStepTest, ALateCopyIsStruckOutAndStillAwaited) {
  Pass(900, {2});
  EXPECT_FALSE(Change());
  Pass(200, {2});
  ASSERT_TRUE(Change());
  EXPECT_TRUE(IsInStep(2));
  EXPECT_FALSE(IsInStep(3));
  EXPECT_EQ(shard.copies[2].out_sequence, newest);
  // Another primary could still be chosen by the old list.
  EXPECT_EQ(copies->Promised(), 0U);
  copies->Learned(version, shard);
  EXPECT_EQ(copies->Promised(), newest);
}

TEST_F(CopiesInStepTest, ACopyIsStruckOutSoonerWhileAnAnswerWaits) {
  copies->Confirmed(2, 12, newest);
  copies->Confirmed(3, 13, newest);
  Pass(100, {2});
  copies->SetAwaited(newest);
  EXPECT_FALSE(Change());
  Pass(150, {2});
  EXPECT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

TEST_F(CopiesInStepTest, TheLastCopyGetsTheFullTime) {
  shard.copies[2].in_step = false;
  copies.emplace(clock, shard, newest);
  copies->Confirmed(2, 12, newest);
  Pass(500, {});
  copies->SetAwaited(newest);
  EXPECT_FALSE(Change());
  Pass(600, {});
  EXPECT_TRUE(Change());
  EXPECT_FALSE(IsInStep(2));
  copies->Learned(version, shard);
  EXPECT_EQ(copies->Promised(), std::nullopt);
}

// Otherwise a short trouble of the network would leave the primary alone.
TEST_F(CopiesInStepTest, OfTwoLateCopiesOneGetsTheFullTime) {
  copies->Confirmed(2, 12, newest);
  copies->Confirmed(3, 13, newest);
  Pass(100, {});
  copies->SetAwaited(newest);
  Pass(150, {});
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(2));
  EXPECT_TRUE(IsInStep(3));
}

// During a long command the primary sends nothing.
TEST_F(CopiesInStepTest, ACopyIsNotLateBecauseOfThePrimary) {
  Pass(3000, {});
  copies->Excuse();
  EXPECT_FALSE(Change());
  Pass(900, {});
  EXPECT_FALSE(Change());
  Pass(200, {});
  EXPECT_TRUE(Change());
}

// Between two lists without a common copy, a promise could be kept by nobody.
TEST_F(CopiesInStepTest, NothingIsPromisedWhileNoCopyStays) {
  shard.copies[2].in_step = false;
  copies.emplace(clock, shard, newest);
  copies->Confirmed(2, 12, newest);
  EXPECT_EQ(copies->Promised(), newest);
  const uint64_t promised = newest;
  Pass(1100, {});
  ASSERT_TRUE(Change());
  copies->Confirmed(2, 12, newest);
  EXPECT_EQ(copies->Promised(), promised);
}

TEST_F(CopiesInStepTest, ACopyIsTakenInWhenItHasEverything) {
  shard.copies[2].in_step = false;
  copies.emplace(clock, shard, newest);
  Pass(200, {2});
  EXPECT_EQ(copies->Promised(), newest);
  copies->Confirmed(3, 77, newest - 15);
  EXPECT_FALSE(Change()) << "it lacks what was promised";
  copies->Confirmed(3, 77, newest);
  ASSERT_TRUE(Change());
  EXPECT_TRUE(IsInStep(3));
  EXPECT_EQ(shard.copies[2].life, 77U);
}

// It would take over an old state, or hold up the promises of the others.
// A logout or a login may have been answered, because no other node could take over.
TEST_F(CopiesInStepTest, TheFirstCopyMustHaveWhatWasAnsweredAlone) {
  shard.copies[1].in_step = shard.copies[2].in_step = false;
  copies.emplace(clock, shard, newest);
  Pass(50, {2});
  Pass(10, {});
  EXPECT_EQ(copies->Promised(), std::nullopt);
  EXPECT_FALSE(Change());
  const uint64_t answered = newest;
  EXPECT_EQ(copies->Promised(), 100U) << "further answers wait";
  Pass(10, {});
  EXPECT_FALSE(copies->IsJoinDue());
  copies->Confirmed(2, 12, answered);
  EXPECT_TRUE(copies->IsJoinDue());
  EXPECT_TRUE(Change());
  EXPECT_TRUE(IsInStep(2));
}

TEST_F(CopiesInStepTest, AnswersDoNotWaitLongForACopyThatFailsToJoin) {
  shard.copies[1].in_step = shard.copies[2].in_step = false;
  copies.emplace(clock, shard, newest);
  Pass(50, {2});
  Pass(10, {});
  EXPECT_FALSE(Change());
  Pass(210, {});
  EXPECT_FALSE(Change());
  EXPECT_EQ(copies->Promised(), std::nullopt);
}

TEST_F(CopiesInStepTest, ADelayedCopyIsNeverInStep) {
  Pass(100, {2, 3});
  ASSERT_TRUE(copies->Change(++version, shard, {}, {3}));
  EXPECT_FALSE(IsInStep(3));
  copies->Learned(version, shard);
  Pass(100, {2, 3});
  EXPECT_FALSE(copies->Change(++version, shard, {}, {3}));
}

TEST_F(CopiesInStepTest, AnExcuseHoldsForNewRecordsAlone) {
  for (int command = 0; command < 5; ++command) {
    Pass(300, {});
    copies->ExcuseNew();
  }
  EXPECT_TRUE(Change()) << "the first records are old by now";
}

TEST_F(CopiesInStepTest, ACopyWithANewLifeIsStruckOut) {
  copies->Confirmed(2, 12, newest);
  copies->Confirmed(3, 13, newest);
  EXPECT_FALSE(Change());
  copies->Confirmed(3, 14, newest);
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

// After an unknown outcome, the same change is proposed again.
TEST_F(CopiesInStepTest, AChangeIsRepeatedUntilItsOutcomeIsKnown) {
  const TopologyShard before = shard;
  Pass(1100, {2});
  ASSERT_TRUE(Change());
  shard = before;
  copies->Confirmed(3, 13, newest);
  ASSERT_TRUE(Change());
  EXPECT_FALSE(IsInStep(3));
}

}  // namespace
}  // namespace cloakroom
