#include "store/cluster/shard_plan.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>

#include "store/base/hash.h"

namespace cloakroom {
namespace {

class ShardPlanTest : public testing::Test {
 protected:
  /// Shard 0 has the nodes 1 and 2. The others are free.
  explicit ShardPlanTest(size_t nodes = 4) {
    topology.cluster = 1;
    topology.settings = ShardRules::SettingsOf(1, 0);
    for (NodeId id = 1; id <= nodes; ++id) AddNode(id, "host" + std::to_string(id));
    topology.shards = {{.id = 0,
                        .epoch = 5,
                        .primary = 1,
                        .copies = {{.node = 1, .in_step = true}, {.node = 2, .in_step = true}}}};
    topology.slots = {{.first = 0, .last = kSlotCount - 1, .shard = 0}};
  }

  void AddNode(NodeId id, std::string host) {
    topology.nodes.push_back(
        {.id = id, .host = std::move(host), .link_port = 7000, .build = kNodeBuild});
  }
  bool Plan() {
    return PlanShards(topology, [this](NodeId node) -> std::optional<TimeMs> {
      return node == silent ? 10'000 : 100;
    });
  }

  Topology topology;
  NodeId silent = kNoNode;
};

TEST_F(ShardPlanTest, EnoughNodesMakeAShard) {
  ASSERT_TRUE(Plan());
  ASSERT_TRUE(Plan());
  ASSERT_EQ(topology.shards.size(), 2U);
  EXPECT_EQ(topology.shards[1].id, 1U);
  EXPECT_EQ(ShardOfEpoch(topology.shards[1].epoch), 1U);
  ASSERT_EQ(topology.shards[1].copies.size(), 2U);
  EXPECT_EQ(topology.shards[1].copies[0].node, 3U);
  EXPECT_EQ(topology.shards[1].copies[1].node, 4U);
  EXPECT_EQ(topology.slots.size(), 1U) << "it has no slots yet";
  topology.shards[1].primary = 3;
  EXPECT_FALSE(Plan());
}

TEST_F(ShardPlanTest, TooFewNodesStandBy) {
  topology.nodes.pop_back();
  EXPECT_FALSE(Plan());
}

TEST_F(ShardPlanTest, SilentNodesDoNotCount) {
  silent = 4;
  EXPECT_FALSE(Plan());
}

TEST_F(ShardPlanTest, AnOldNodeKeepsTheClusterAtOneShard) {
  topology.nodes[1].build = 0;
  EXPECT_FALSE(Plan());
}

TEST_F(ShardPlanTest, PeopleLimitTheShards) {
  topology.settings = ShardRules::SettingsOf(1, 1);
  EXPECT_FALSE(Plan());
  topology.settings.clear();  // as an older build has founded it
  EXPECT_FALSE(Plan());
}

TEST_F(ShardPlanTest, TheNodesOfAShardAreOnDifferentHosts) {
  topology.nodes[3].host = topology.nodes[2].host;
  AddNode(5, "host5");
  ASSERT_TRUE(Plan());
  ASSERT_TRUE(Plan());
  ASSERT_EQ(topology.shards.size(), 2U);
  EXPECT_EQ(topology.shards[1].copies[0].node, 3U);
  EXPECT_EQ(topology.shards[1].copies[1].node, 5U);
}

TEST_F(ShardPlanTest, AShardLeavesWhenTooFewNodesAreLeft) {
  while (topology.shards.size() < 2) ASSERT_TRUE(Plan());
  topology.shards[1].primary = 3;
  topology.nodes[3].leaves = true;
  ASSERT_TRUE(Plan());
  EXPECT_TRUE(topology.shards[1].leaves);
  ASSERT_TRUE(Plan()) << "it has no slots, so it is removed";
  EXPECT_EQ(topology.shards.size(), 1U);
}

// Shard 1 would wait for a node of shard 0, and shard 0 for shard 1 to take its slots.
TEST_F(ShardPlanTest, AShardStaysIfNoOtherCanTakeItsSlots) {
  while (topology.shards.size() < 2) ASSERT_TRUE(Plan());
  topology.shards[1].primary = 3;
  topology.shards[0].leaves = true;
  EXPECT_FALSE(Plan()) << "shard 1 has all its nodes";
  topology.nodes[3].leaves = true;
  ASSERT_TRUE(Plan());
  ASSERT_TRUE(Plan());
  ASSERT_EQ(topology.shards.size(), 1U);
  EXPECT_EQ(topology.shards[0].id, 0U);
  EXPECT_FALSE(topology.shards[0].leaves);
}

}  // namespace
}  // namespace cloakroom
