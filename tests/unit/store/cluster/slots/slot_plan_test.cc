#include "store/cluster/slots/slot_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {
namespace {

/// A cluster whose shards have one node each.
class SlotPlanTest : public testing::Test {
 protected:
  SlotPlanTest() { topology.settings = ShardRules::SettingsOf(0, 0); }

  void AddShard(uint32_t memory_mib = 0) {
    const ShardId id = topology.shards.empty() ? 0 : topology.shards.back().id + 1;
    const NodeId node = id + 1;
    topology.nodes.push_back({.id = node, .host = "n", .memory_mib = memory_mib});
    topology.shards.push_back(
        {.id = id, .primary = node, .replicas = {{.node = node, .in_sync = true}}});
    if (topology.slots.empty()) topology.slots = {{0, kSlotCount - 1, id}};
  }

  [[nodiscard]] std::map<ShardId, int64_t> Counts() const {
    std::map<ShardId, int64_t> counts;
    for (const TopologyShard& shard : topology.shards) counts[shard.id] = 0;
    for (const SlotRange& range : topology.slots)
      counts[range.shard] += range.last - range.first + 1;
    return counts;
  }

  /// Moves slots until the plan is content. Returns how many have moved.
  int64_t Level() {
    int64_t moved = 0;
    bool any = true;
    while (any) {
      any = false;
      for (const TopologyShard& shard : topology.shards) {
        const std::optional<SlotTransfer> next = plans_[shard.id].Next(
            topology, shard.id, [](uint32_t) { return 1; }, kSlotCount);
        if (!next) continue;
        any = true;
        for (const SlotSpan& span : next->slots) moved += span.last - span.first + 1;
        AssignSlots(topology, next->slots, next->to);
      }
    }
    EXPECT_EQ(SlotPlan::Left(topology), 0U);
    return moved;
  }

  /// Levels the shards, and checks that no slot moves that could have stayed.
  void ExpectFewestMoves() {
    const std::map<ShardId, int64_t> before = Counts();
    const int64_t moved = Level();
    int64_t needed = 0;
    for (const auto& [shard, count] : Counts())
      needed += std::max<int64_t>(count - before.at(shard), 0);
    EXPECT_EQ(moved, needed);
    EXPECT_GT(moved, 0);
  }

  void ExpectEqualShares() const {
    const auto counts = Counts();
    const int64_t fair = kSlotCount / static_cast<int64_t>(counts.size());
    for (const auto& [shard, count] : counts) {
      EXPECT_GE(count, fair) << shard;
      EXPECT_LE(count, fair + 1) << shard;
    }
  }

  Topology topology;

 private:
  std::map<ShardId, SlotPlan> plans_;
};

TEST_F(SlotPlanTest, ShardsJoinAndLeaveWithTheFewestMoves) {
  for (const size_t shards : {3U, 12U}) {
    while (topology.shards.size() < shards) AddShard();
    Level();
    ExpectEqualShares();
    AddShard();
    ExpectFewestMoves();
    ExpectEqualShares();
    topology.shards[shards / 2].leaves = true;
    ExpectFewestMoves();
    const ShardId left = topology.shards[shards / 2].id;
    EXPECT_EQ(Counts().at(left), 0);
    std::erase_if(topology.shards, [left](const TopologyShard& shard) { return shard.id == left; });
    ExpectEqualShares();
  }
}

TEST_F(SlotPlanTest, WeightsAndMemoryDecideAboutShares) {
  AddShard(1000);
  AddShard(1000);
  AddShard(2000);
  Level();
  EXPECT_NEAR(static_cast<double>(Counts().at(2)), kSlotCount / 2.0, kSlotCount / 50.0);
  topology.shards[0].weight = 2 * kWeightOne;
  ExpectFewestMoves();
  EXPECT_NEAR(static_cast<double>(Counts().at(0)), kSlotCount * 0.4, kSlotCount / 50.0);
  topology.shards[0].weight = 0;
  ExpectFewestMoves();
  EXPECT_EQ(Counts().at(0), 0);
}

TEST_F(SlotPlanTest, AShardWithoutItsReplicasGetsNothing) {
  topology.settings = ShardRules::SettingsOf(1, 0);
  AddShard();
  AddShard();
  EXPECT_EQ(SlotPlan::Left(topology), 0U);
  topology.nodes.push_back({.id = 9, .host = "n"});
  topology.shards[1].replicas.push_back({.node = 9, .in_sync = true});
  EXPECT_EQ(SlotPlan::Left(topology), kSlotCount / 2);
}

TEST_F(SlotPlanTest, ADrainFitsIfATenthOfEachShardStaysFree) {
  for (int i = 0; i < 3; ++i) AddShard(100);
  Level();
  topology.shards[0].weight = 0;
  constexpr uint64_t kMib = 1 << 20;
  std::map<ShardId, NodeMemory> memory{
      {0, {60 * kMib, 70 * kMib}}, {1, {}}, {2, {50 * kMib, 59 * kMib}}};
  EXPECT_TRUE(CheckCapacity(topology, memory));
  memory[2].used_bytes = 61 * kMib;
  const Result<void> refused = CheckCapacity(topology, memory);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().message,
            "the data does not fit: shard 2 would get 30.0 MiB, and has memory for 29.0 MiB more. "
            "Add nodes or raise maxmemory first");
}

// A silent shard may be full. Shard 2 has no slots and gets none, so it need not report.
TEST_F(SlotPlanTest, ADrainNeedsTheUsageOfItsSourceAndItsTargets) {
  for (int i = 0; i < 3; ++i) AddShard(100);
  topology.shards[2].weight = 0;
  Level();
  topology.shards[0].weight = 0;
  for (const ShardId silent : {ShardId{0}, ShardId{1}}) {
    std::map<ShardId, NodeMemory> memory{{0, {}}, {1, {}}};
    EXPECT_TRUE(CheckCapacity(topology, memory));
    memory.erase(silent);
    const Result<void> refused = CheckCapacity(topology, memory);
    ASSERT_FALSE(refused);
    EXPECT_TRUE(refused.error().message.starts_with(
        "cannot check that the data fits: the primary of shard " + std::to_string(silent)));
  }
}

}  // namespace
}  // namespace cloakroom
