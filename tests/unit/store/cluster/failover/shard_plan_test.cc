#include "store/cluster/failover/shard_plan.h"

#include <gtest/gtest.h>

#include "tests/unit/store/cluster/failover/model_cluster.h"

namespace cloakroom {
namespace {

class ShardPlanTest : public testing::Test {
 protected:
  ShardPlanTest() { cluster.Grow("abc"); }
  [[nodiscard]] size_t Shards() {
    cluster.Settle();
    return topology.shards.size();
  }

  ModelCluster cluster;
  Topology& topology = cluster.topology;
};

TEST_F(ShardPlanTest, EnoughNodesMakeAShard) {
  EXPECT_EQ(cluster.Text(), "abc");
  cluster.Join("d");
  ASSERT_EQ(Shards(), 2U);
  EXPECT_EQ(topology.shards[1].id, 1U);
  EXPECT_EQ(ShardOfEpoch(topology.shards[1].epoch), 1U);
  EXPECT_EQ(topology.shards[1].replicas.size(), 2U);
}

TEST_F(ShardPlanTest, SilentNodesDoNotCount) {
  cluster.silent_ms[cluster.Join("d")] = kAliveMs;
  EXPECT_EQ(Shards(), 1U);
}

TEST_F(ShardPlanTest, PeopleLimitTheShards) {
  cluster.Grow("def");
  topology.settings = ShardRules::SettingsOf(1, 1);
  EXPECT_EQ(Shards(), 1U);
  topology.settings.clear();  // a stored topology may have none
  EXPECT_EQ(Shards(), 1U);
}

TEST_F(ShardPlanTest, ANodeThatLeavesKeepsItsReplicaUntilTheSlotsHaveMoved) {
  cluster.Grow("d");
  const NodeId leaving = cluster.ReplicaOf(0);
  cluster.node(leaving).leaves = true;
  cluster.slots_move = false;
  ASSERT_EQ(Shards(), 2U);
  EXPECT_TRUE(topology.shards[0].leaves);
  EXPECT_EQ(cluster.ReplicaOf(0), leaving);
  cluster.slots_move = true;
  EXPECT_EQ(Shards(), 1U);
  EXPECT_EQ(topology.Find(leaving), nullptr);
  EXPECT_EQ(cluster.risks, 0U);
}

TEST_F(ShardPlanTest, ANodeThatLeavesTheOnlyShardDoesNotWaitForASilentOne) {
  const NodeId leaving = SuccessorsOf(topology, topology.shards[0]).at(0);
  cluster.silent_ms[SuccessorsOf(topology, topology.shards[0]).at(1)] = kAliveMs;
  cluster.node(leaving).leaves = true;
  const auto silence = [this](NodeId id) { return cluster.SilentMs(id); };
  EXPECT_EQ(ReleasedReplicas(topology, topology.shards[0], silence), std::vector{leaving});
}

TEST_F(ShardPlanTest, ALeavingShardStaysIfANodeComesForIt) {
  cluster.Grow("d");
  const NodeId leaving = cluster.ReplicaOf(0);
  cluster.node(leaving).leaves = true;
  cluster.slots_move = false;
  cluster.Settle();
  cluster.Grow("e");
  EXPECT_FALSE(topology.shards[0].leaves);
  EXPECT_EQ(topology.Find(leaving), nullptr);
  EXPECT_EQ(cluster.risks, 0U);
}

TEST_F(ShardPlanTest, TheOnlyShardThatTakesSlotsDoesNotLeave) {
  cluster.Grow("d");
  topology.shards[1].weight = 0;
  cluster.node(cluster.ReplicaOf(0)).leaves = true;
  ASSERT_EQ(Shards(), 1U);
  EXPECT_EQ(topology.shards[0].id, 0U);
}

// Shard 1 would wait for a node of shard 0, and shard 0 for shard 1 to take its slots.
TEST_F(ShardPlanTest, AShardStaysIfNoOtherCanTakeItsSlots) {
  cluster.slots_move = false;
  cluster.Grow("d");
  topology.shards[0].leaves = true;
  cluster.node(cluster.ReplicaOf(1)).leaves = true;
  ASSERT_EQ(Shards(), 1U);
  EXPECT_EQ(topology.shards[0].id, 0U);
  EXPECT_FALSE(topology.shards[0].leaves);
}

// Shard 1 gets slots only once it has three replicas, so it would wait for the nodes of shard 2.
TEST_F(ShardPlanTest, AnOutgoingShardStaysIfTheOthersAreDrainedOrEmpty) {
  cluster.Grow("def");
  topology.slots = {{0, 0, 0}, {1, kSlotCount - 1, 2}};
  topology.shards[0].weight = 0;
  topology.shards[2].leaves = true;
  topology.settings = ShardRules::SettingsOf(2, 0);
  ASSERT_EQ(Shards(), 2U);
  EXPECT_NE(topology.FindShard(2), nullptr);
}

TEST_F(ShardPlanTest, ADeadShardWithoutSlotsEndsWhenItsNodeIsForgotten) {
  cluster.slots_move = false;
  cluster.Grow("de");
  const NodeId forgotten = topology.shards[1].primary;
  for (const ShardReplica& replica : topology.shards[1].replicas)
    cluster.silent_ms[replica.node] = kAliveMs;
  topology.voters = topology.voters_before = {topology.shards[0].primary};
  cluster.node(forgotten).leaves = true;
  EXPECT_EQ(Shards(), 1U);
  EXPECT_EQ(topology.Find(forgotten), nullptr);
}

}  // namespace
}  // namespace cloakroom
