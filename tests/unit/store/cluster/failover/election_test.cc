#include "store/cluster/failover/election.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/manual_clock.h"
#include "tests/unit/store/cluster/failover/cluster_topology.h"

namespace cloakroom {
namespace {

/// A voter whose shard has lost its primary, node 1, in epoch 5.
class ElectionTest : public testing::Test {
 protected:
  ElectionTest() {
    clock.Advance(1000);
    next.shards[0].epoch = 6;
    next.shards[0].primary = kNoNode;
    EXPECT_FALSE(election.Step(next));
  }
  /// A replica says what it has.
  void Report(NodeId node, uint64_t last_sequence, uint64_t incarnation = 0) {
    ShardMessage fenced{.kind = NodeMessageKind::kFenced, .run = 100 + node};
    fenced.shards.push_back({.id = 0,
                             .epoch = 6,
                             .incarnation = incarnation == 0 ? 10 + node : incarnation,
                             .last_epoch = 5,
                             .last_sequence = last_sequence});
    election.OnFenced(node, fenced);
  }
  /// Whether somebody is appointed within `span_ms`.
  bool Appoints(TimeMs span_ms) {
    for (; span_ms > 0; span_ms -= Election::kTickMs) {
      clock.Advance(Election::kTickMs);
      if (election.Step(next)) return true;
    }
    return false;
  }
  [[nodiscard]] TopologyShard& shard() { return next.shards[0]; }

  ManualClock clock;
  LeaseVoter leases{clock};
  std::vector<NodeId> asked;
  Election election{clock, leases, 2,
                    [this](NodeId to, const ShardMessage& /*message*/) { asked.push_back(to); }};
  Topology next = ClusterTopology();
};

TEST_F(ElectionTest, AsksAllReplicas) { EXPECT_EQ(asked, (std::vector<NodeId>{1, 2, 3})); }

TEST_F(ElectionTest, TheMostAdvancedReplicaBecomesThePrimary) {
  Report(2, 100);
  Report(3, 101);
  Report(1, 99);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 3U);
  EXPECT_EQ(shard().run, 103U);
}

TEST_F(ElectionTest, ASilentReplicaIsAwaitedForAMomentAndStruckOut) {
  Report(2, 100);
  Report(3, 101);
  EXPECT_FALSE(Appoints(Election::kOthersMs - Election::kTickMs));
  ASSERT_TRUE(Appoints(100));
  EXPECT_FALSE(shard().replicas[0].in_sync);
  EXPECT_EQ(shard().replicas[0].out_sequence, 101U);
  EXPECT_TRUE(shard().replicas[1].in_sync);
}

TEST_F(ElectionTest, AReplicaThatWasStruckOutIsNotAppointed) {
  shard().replicas[2].in_sync = false;
  Report(2, 100);
  Report(3, 200);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(ElectionTest, ADelayedReplicaGivesWayToOneWithTheSameRecords) {
  next.nodes[0].delayed = true;
  shard().replicas[0].in_sync = false;
  for (const NodeId node : {1, 2, 3})
    Report(node, 100, 70 + node);  // all have begun new incarnations
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(ElectionTest, AReplicaThatAvoidsFailoverWaitsForAnother) {
  next.nodes[1].no_failover = true;
  Report(2, 100);
  EXPECT_FALSE(Appoints(Election::kQuietMs / 2));
  Report(3, 100);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 3U);
  EXPECT_EQ(shard().wanted, kNoNode);
}

TEST_F(ElectionTest, AReplicaThatAvoidsFailoverLeadsIfNoOtherIsInStep) {
  next.nodes[1].no_failover = true;
  shard().replicas[2].in_sync = false;
  Report(2, 100);
  Report(3, 100);
  ASSERT_TRUE(Appoints(Election::kQuietMs));
  EXPECT_EQ(shard().primary, 2U);
}

// WAIT may have confirmed what it alone has.
TEST_F(ElectionTest, AReplicaThatAvoidsFailoverHandsItsNewerRecordsOver) {
  next.nodes[1].no_failover = true;
  Report(2, 101);
  Report(3, 100);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
  EXPECT_EQ(shard().wanted, 3U);
}

// Any of them may have what was promised.
TEST_F(ElectionTest, IfNoReplicaHasKeptItsIncarnationAllMustAnswer) {
  Report(2, 100, 77);
  Report(3, 90, 78);
  EXPECT_FALSE(Appoints(10'000));
  Report(1, 80, 79);
  ASSERT_TRUE(Appoints(100));
  EXPECT_EQ(shard().primary, 2U);
  EXPECT_FALSE(shard().replicas[2].in_sync);
}

TEST_F(ElectionTest, ANodeThatPeopleHaveForgottenNeedNotAnswer) {
  Report(2, 100, 77);
  Report(3, 90, 78);
  next.nodes[0].leaves = true;
  EXPECT_FALSE(Appoints(1900));
  ASSERT_TRUE(Appoints(200));
  EXPECT_EQ(shard().primary, 2U);
}

TEST_F(ElectionTest, AReplicaThatWasStruckOutLongAgoNeedNotAnswer) {
  shard().replicas[0] = {.node = 1, .incarnation = 11, .out_epoch = 4, .out_sequence = 50};
  Report(2, 100, 77);
  Report(3, 90, 78);
  EXPECT_TRUE(Appoints(100));
}

}  // namespace
}  // namespace cloakroom
