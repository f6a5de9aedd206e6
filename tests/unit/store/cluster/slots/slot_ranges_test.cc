// How many ranges the slots of a cluster form. Shards hand slots over in small transfers and in a
// random order, and each plans for itself.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <vector>

#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/features.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr size_t kRangesOfAShard = 10;

class MovingCluster {
 public:
  explicit MovingCluster(uint64_t seed, uint32_t build = kNodeBuild) : random(seed), build_(build) {
    topology.settings = ShardRules::SettingsOf(0, 0);
    AddShard();
    topology.slots = {{0, kSlotCount - 1, 0}};
  }

  void AddShard(Weight weight = kWeightOne) {
    const auto id = static_cast<ShardId>(topology.nodes.size());
    topology.nodes.push_back({.id = id + 1, .host = "n", .build = build_});
    topology.shards.push_back(
        {.id = id, .replicas = {{.node = id + 1, .in_step = true}}, .weight = weight});
  }

  /// Has random shards end their transfers and begin the next ones.
  void Step(uint64_t steps) {
    for (; steps > 0; --steps) {
      TopologyShard& shard = topology.shards[random.Below(topology.shards.size())];
      if (shard.transfer.to != kNoShard && random.Below(8) > 0) {  // or else it has failed
        for (const SlotSpan& span : shard.transfer.slots) moved_ += span.last - span.first + 1U;
        AssignSlots(topology, shard.transfer.slots, shard.transfer.to);
      }
      shard.transfer = {};
      shard.transfer =
          SlotPlan()
              .Next(
                  topology, shard.id, [](uint32_t) { return 1; }, 1 + random.Below(1500))
              .value_or(SlotTransfer());
    }
  }

  /// Returns how many slots have moved.
  uint32_t Level() {
    moved_ = 0;
    const auto rests = [](const TopologyShard& shard) { return shard.transfer.to == kNoShard; };
    while (!std::ranges::all_of(topology.shards, rests) || SlotPlan::Left(topology) > 0) Step(4);
    return moved_;
  }

  /// The plan that follows the ring has the fewest moves: see rebalance_plan_test.cc.
  void LevelWithFewestMoves() {
    const ShardShares shares = SharesOf(topology);
    const auto by_ring = [&] {
      return RebalancePlan(OwnersOf(topology.slots), shares.rounded, 1, shares.exact)->size();
    };
    const size_t fewest = by_ring();
    EXPECT_EQ(Level(), fewest);
    EXPECT_EQ(by_ring(), 0U);
  }

  Weight AnyWeight() { return static_cast<Weight>(250 + random.Below(3750)); }
  [[nodiscard]] size_t ranges() const { return topology.slots.size(); }

  SeededRandom random;
  Topology topology;

 private:
  uint32_t build_;
  uint32_t moved_ = 0;
};

TEST(SlotRangesTest, ShardsThatAreFoundedAtOnceHaveOneRangeEach) {
  for (size_t shards = 2; shards <= 12; ++shards) {
    MovingCluster cluster(shards);
    while (cluster.topology.shards.size() < shards) cluster.AddShard();
    cluster.LevelWithFewestMoves();
    EXPECT_EQ(cluster.ranges(), shards);
  }
}

TEST(SlotRangesTest, ShardsThatJoinOneAfterAnotherHaveFewRanges) {
  std::map<size_t, size_t> most;
  for (uint64_t seed = 0; seed < SeedCount(8); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    MovingCluster cluster(seed);
    for (size_t shards = 2; shards <= 12; ++shards) {
      cluster.AddShard(seed % 2 == 0 ? kWeightOne : cluster.AnyWeight());
      cluster.LevelWithFewestMoves();
      EXPECT_LE(cluster.ranges(), kRangesOfAShard * shards);
      most[shards] = std::max(most[shards], cluster.ranges());
    }
  }
  for (const auto& [shards, ranges] : most) std::printf("%zu shards: %zu ranges\n", shards, ranges);
}

TEST(SlotRangesTest, ShardsThatJoinWhileSlotsMoveHaveFewRanges) {
  size_t most = 0;
  for (uint64_t seed = 0; seed < SeedCount(22); ++seed) {
    MovingCluster cluster(seed);
    const size_t shards = 12 - seed % 11;
    while (cluster.topology.shards.size() < shards) {
      cluster.AddShard(seed % 2 == 0 ? kWeightOne : cluster.AnyWeight());
      cluster.Step(cluster.random.Below(30));
    }
    cluster.Level();
    EXPECT_LE(cluster.ranges(), kRangesOfAShard * shards) << "seed " << seed;
    most = std::max(most, cluster.ranges());
  }
  std::printf("at most %zu ranges\n", most);
}

TEST(SlotRangesTest, DrainingAndReweighingMoveTheFewestSlotsAndKeepRangesFew) {
  size_t most = 0;
  for (uint64_t seed = 0; seed < SeedCount(2); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    MovingCluster cluster(seed);
    while (cluster.topology.shards.size() < 12) cluster.AddShard();
    cluster.Level();
    for (int change = 0; change < 50; ++change) {
      cluster.topology.shards[1 + cluster.random.Below(11)].weight =
          change % 4 == 0 ? 0 : cluster.AnyWeight();
      cluster.LevelWithFewestMoves();
      most = std::max(most, cluster.ranges());
    }
  }
  EXPECT_LE(most, kRangesOfAShard * 12);
  std::printf("at most %zu ranges\n", most);
}

TEST(SlotRangesTest, FriendSlotsHaveFewRangesToo) {
  MovingCluster cluster(1);
  SeparateFriendSlots(cluster.topology);
  for (int shard = 1; shard < 12; ++shard) {
    cluster.AddShard();
    cluster.topology.shards.back().dedicated = shard % 2 == 1;
    cluster.Level();
  }
  EXPECT_NEAR(CountSlots(cluster.topology.friend_slots, 11), kSlotCount / 6.0, 1);
  EXPECT_LE(cluster.topology.friend_slots.size(), kRangesOfAShard * 6);
  EXPECT_LE(cluster.ranges(), kRangesOfAShard * 6);
}

// Nodes of build 6 plan by the ring. While one is there, all do.
TEST(SlotRangesTest, AnUpgradeMovesNothingAndLaterChangesJoinRanges) {
  MovingCluster cluster(1, 6);
  cluster.AddShard();
  cluster.AddShard();
  cluster.topology.nodes[0].build = kNodeBuild;
  SlotMap by_ring = OwnersOf(cluster.topology.slots);
  by_ring.Apply(*RebalancePlan(by_ring, EqualShards(3)));
  cluster.Level();
  EXPECT_TRUE(OwnersOf(cluster.topology.slots) == by_ring);
  const size_t before = cluster.ranges();
  EXPECT_GT(before, 400U);
  for (TopologyNode& node : cluster.topology.nodes) {
    node.build = kNodeBuild;
    cluster.Step(10);
    EXPECT_EQ(cluster.Level(), 0U);
    EXPECT_TRUE(OwnersOf(cluster.topology.slots) == by_ring);
  }
  cluster.AddShard();
  cluster.topology.nodes.back().build = kNodeBuild;
  cluster.LevelWithFewestMoves();
  EXPECT_LT(cluster.ranges(), before);
}

}  // namespace
}  // namespace cloakroom
