// Tests how fragmented a cluster's slot ranges become. Each shard plans independently, and
// transfers its slots in small batches and in random order.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <map>
#include <vector>

#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/slot_placement.h"
#include "tests/support/seeded_random.h"
#include "tests/support/seeds.h"

namespace cloakroom {
namespace {

constexpr size_t kRangesOfAShard = 10;

class MovingCluster {
 public:
  explicit MovingCluster(uint64_t seed) : random(seed) {
    topology.settings = ShardRules::SettingsOf(0, 0);
    AddShard();
    topology.slots = {{0, kSlotCount - 1, 0}};
  }

  void AddShard(Weight weight = kWeightOne) {
    const auto id = static_cast<ShardId>(topology.nodes.size());
    topology.nodes.push_back({.id = id + 1, .host = "n"});
    topology.shards.push_back(
        {.id = id, .replicas = {{.node = id + 1, .in_sync = true}}, .weight = weight});
  }

  /// In each step, a random shard finishes its slot transfer and starts the next one.
  void Step(uint64_t steps) {
    for (; steps > 0; --steps) {
      TopologyShard& shard = topology.shards[random.Below(topology.shards.size())];
      // One in eight slot transfers fails.
      if (shard.transfer.to != kNoShard && random.Below(8) > 0) {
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

  /// Rebalances the cluster completely, and returns the number of slots moved.
  uint32_t Level() {
    moved_ = 0;
    const auto rests = [](const TopologyShard& shard) { return shard.transfer.to == kNoShard; };
    while (!std::ranges::all_of(topology.shards, rests) || SlotPlan::Left(topology) > 0) Step(4);
    return moved_;
  }

  /// Rebalances, and expects as few moves as the ring's plan, which rebalance_plan_test.cc shows to
  /// be minimal.
  void LevelWithFewestMoves() {
    const ShardShares shares = SharesOf(topology);
    const auto by_ring = [&] {
      return RebalancePlan(OwnersOf(topology.slots), shares.rounded, 1, shares.exact)->size();
    };
    const size_t fewest = by_ring();
    EXPECT_EQ(Level(), fewest);
    EXPECT_EQ(by_ring(), 0U);
  }

  void Place(const SlotPlacement& placement) {
    topology.settings[kPlacementSetting] = placement.setting;
  }

  Weight AnyWeight() { return static_cast<Weight>(250 + random.Below(3750)); }
  [[nodiscard]] size_t ranges() const { return topology.slots.size(); }

  SeededRandom random;
  Topology topology;

 private:
  uint32_t moved_ = 0;
};

TEST(SlotRangesTest, ShardsCreatedTogetherGetOneSlotRangeEach) {
  for (size_t shards = 2; shards <= 12; ++shards) {
    MovingCluster cluster(shards);
    while (cluster.topology.shards.size() < shards) cluster.AddShard();
    cluster.LevelWithFewestMoves();
    EXPECT_EQ(cluster.ranges(), shards);
  }
}

TEST(SlotRangesTest, ShardsAddedOneByOneGetFewSlotRanges) {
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

TEST(SlotRangesTest, ShardsAddedDuringMigrationGetFewSlotRanges) {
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

TEST(SlotRangesTest, DrainAndReweighMoveTheFewestSlotsAndLimitFragmentation) {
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

TEST(SlotRangesTest, FriendSlotsStayInFewRangesAsShardsAreAdded) {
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

// Shards replan before each transfer and in any order, but must end with the forecast slots. With
// range placement, only the number of slots per shard is independent of the order.
TEST(SlotPlacementTest, AddedShardsGetExactlyTheForecastSlots) {
  for (uint64_t seed = 0; seed < SeedCount(6); ++seed) {
    MovingCluster cluster(seed);
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    const SlotPlacement placement = seed % 2 == 0 ? kPlaceByRing : kPlaceByRanges;
    cluster.Place(placement);
    while (cluster.topology.shards.size() < 10) {
      const size_t count = 1 + cluster.random.Below(3);
      const Topology forecast = ForecastGrowth(cluster.topology, count);
      for (size_t i = 0; i < count; ++i) cluster.AddShard();
      cluster.LevelWithFewestMoves();
      EXPECT_TRUE(!placement.uses_ring() || cluster.topology.slots == forecast.slots);
      for (const TopologyShard& shard : forecast.shards)
        EXPECT_EQ(CountSlots(cluster.topology.slots, shard.id),
                  CountSlots(forecast.slots, shard.id));
      if (seed % 3 == 0) cluster.topology.shards.back().weight = cluster.AnyWeight();
    }
  }
}

TEST(SlotPlacementTest, RingPlacementKeepsFewRangesIfAThirdShardJoinsDuringMigration) {
  for (uint64_t steps = 0; steps < 30; ++steps) {
    MovingCluster cluster(steps);
    cluster.Place(kPlaceByRing);
    cluster.AddShard();
    cluster.Step(steps);
    cluster.AddShard();
    cluster.Level();
    EXPECT_GT(cluster.ranges(), 10U);
    EXPECT_LE(cluster.ranges(), 30U);
  }
}

TEST(SlotPlacementTest, ChangingThePlacementModeMovesNoExtraSlots) {
  MovingCluster cluster(1);
  for (int round = 0; round < 6; ++round) {
    cluster.Place(round % 2 == 0 ? kPlaceByRing : kPlaceByRanges);
    cluster.Step(10);
    EXPECT_EQ(cluster.Level(), 0U);
    cluster.AddShard(cluster.AnyWeight());
    cluster.Step(3);
    cluster.Place(round % 2 == 0 ? kPlaceByRanges : kPlaceByRing);
    cluster.LevelWithFewestMoves();
    cluster.Place(kPlaceByDenseRing);
    EXPECT_TRUE(ForecastGrowth(cluster.topology, 0).slots == cluster.topology.slots);
  }
}

TEST(SlotPlacementTest, SlotRangesOfGrowingClustersStayBoundedInNumber) {
  for (const SlotPlacement& placement : {kPlaceByRing, kPlaceByRanges}) {
    MovingCluster cluster(1);
    cluster.Place(placement);
    Topology grown = cluster.topology;
    for (const size_t shards : {2U, 3U, 6U, 12U, 32U, 128U}) {
      while (grown.shards.size() < shards) grown = ForecastGrowth(grown, 1);
      const size_t at_once = ForecastGrowth(cluster.topology, shards - 1).slots.size();
      EXPECT_LE(at_once, 12 * shards);
      EXPECT_LE(grown.slots.size(), (8 + shards / 2) * shards);
      fmt::print("{}, {} shards: {} ranges at once, {} one by one\n", placement.name(), shards,
                 at_once, grown.slots.size());
    }
  }
}

}  // namespace
}  // namespace cloakroom
