#include "store/cluster/failover/succession.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// A voter whose shard has lost its primary, node 1, in epoch 5.
class SuccessionTest : public testing::Test {
 protected:
  SuccessionTest() {
    clock.Advance(1000);
    next.shards[0].epoch = 6;
    next.shards[0].primary = kNoNode;
    EXPECT_FALSE(succession.Step(next));
  }
  /// A copy says what it has.
  void Report(NodeId node, uint64_t last_sequence, uint64_t life = 0) {
    ShardMessage sealed{.kind = NodeMessageKind::kSealed, .run = 100 + node};
    sealed.shards.push_back({.id = 0,
                             .epoch = 6,
                             .life = life == 0 ? 10 + node : life,
                             .last_epoch = 5,
                             .last_sequence = last_sequence});
    succession.HeardSealed(node, sealed);
  }
  /// Whether somebody is appointed within `span_ms`.
  bool Appoints(TimeMs span_ms) {
    for (; span_ms > 0; span_ms -= Succession::kTickMs) {
      clock.Advance(Succession::kTickMs);
      if (succession.Step(next)) return true;
    }
    return false;
  }
  [[nodiscard]] TopologyShard& shard() { return next.shards[0]; }

  ManualClock clock;
  LeaseVoter leases{clock};
  std::vector<NodeId> asked;
  Succession succession{clock, leases, 2, [this](NodeId to, const ShardMessage& /*message*/) {
                          asked.push_back(to);
                        }};
  Topology next = ClusterTopology();
};

TEST_F(SuccessionTest, AsksAllCopies) { EXPECT_EQ(asked, (std::vector<NodeId>{1, 2, 3})); }

TEST_F(SuccessionTest, TheMostAdvancedCopyBecomesThePrimary) {
  Report(2, 100);
  Report(3, 101);
  Report(1, 99);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 3U);
  EXPECT_EQ(shard().run, 103U);
}

TEST_F(SuccessionTest, ASilentCopyIsAwaitedForAMomentAndStruckOut) {
  Report(2, 100);
  Report(3, 101);
  EXPECT_FALSE(Appoints(Succession::kOthersMs - Succession::kTickMs));
  ASSERT_TRUE(Appoints(100));
  EXPECT_FALSE(shard().copies[0].in_step);
  EXPECT_EQ(shard().copies[0].out_sequence, 101U);
  EXPECT_TRUE(shard().copies[1].in_step);
}

TEST_F(SuccessionTest, ACopyThatWasStruckOutIsNotAppointed) {
  shard().copies[2].in_step = false;
  Report(2, 100);
  Report(3, 200);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(SuccessionTest, ADelayedCopyGivesWayToOneWithTheSameRecords) {
  next.nodes[0].delayed = true;
  shard().copies[0].in_step = false;
  for (const NodeId node : {1, 2, 3}) Report(node, 100, 70 + node);  // all have begun new lives
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(SuccessionTest, ACopyThatAvoidsFailoverWaitsForAnother) {
  next.nodes[1].no_failover = true;
  Report(2, 100);
  EXPECT_FALSE(Appoints(Succession::kQuietMs / 2));
  Report(3, 100);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 3U);
  EXPECT_EQ(shard().wanted, kNoNode);
}

TEST_F(SuccessionTest, ACopyThatAvoidsFailoverLeadsIfNoOtherIsInStep) {
  next.nodes[1].no_failover = true;
  shard().copies[2].in_step = false;
  Report(2, 100);
  Report(3, 100);
  ASSERT_TRUE(Appoints(Succession::kQuietMs));
  EXPECT_EQ(shard().primary, 2U);
}

// WAIT may have confirmed what it alone has.
TEST_F(SuccessionTest, ACopyThatAvoidsFailoverHandsItsNewerRecordsOver) {
  next.nodes[1].no_failover = true;
  Report(2, 101);
  Report(3, 100);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
  EXPECT_EQ(shard().wanted, 3U);
}

// Any of them may have what was promised.
TEST_F(SuccessionTest, IfNoCopyHasKeptItsLifeAllMustAnswer) {
  Report(2, 100, 77);
  Report(3, 90, 78);
  EXPECT_FALSE(Appoints(10'000));
  Report(1, 80, 79);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
  EXPECT_FALSE(shard().copies[2].in_step);
}

TEST_F(SuccessionTest, ANodeThatPeopleHaveForgottenNeedNotAnswer) {
  Report(2, 100, 77);
  Report(3, 90, 78);
  next.nodes[0].leaves = true;
  EXPECT_FALSE(Appoints(1900));
  ASSERT_TRUE(Appoints(200));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(SuccessionTest, ACopyThatWasStruckOutLongAgoNeedNotAnswer) {
  shard().copies[0] = {.node = 1, .life = 11, .out_epoch = 4, .out_sequence = 50};
  Report(2, 100, 77);
  Report(3, 90, 78);
  EXPECT_TRUE(Appoints(100));
}

}  // namespace
}  // namespace cloakroom
