#include "store/merge/promotion_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/topology/recovery_settings.h"
#include "tests/unit/store/merge/two_shards.h"

namespace cloakroom {
namespace {

/// Slots 100 to 199 go from shard 0 to shard 1 between the versions 5 and 7.
Topology WithStandbys(Topology topology) {
  for (const NodeId id : {10, 11, 12})
    topology.nodes.push_back({.id = id,
                              .host = "far",
                              .port = static_cast<uint16_t>(id),
                              .link_port = 1,
                              .delayed = true,
                              .standby = true});
  return topology;
}
Topology Unmoved() { return WithStandbys(TwoShards(5, 200)); }
Topology Arrived() { return WithStandbys(Handing(TwoShards(6, 200), 100)); }
Topology Moved() { return WithStandbys(TwoShards(7, 100)); }

/// A standby that knows the newest topology, whatever its data has reached.
StandbyState StandbyOf(NodeId node, ShardId shard, const std::optional<Topology>& origin,
                       uint64_t sequence = 9) {
  return {.source = {.path = {},
                     .end = {.sequence = sequence, .epoch = FirstEpochOf(shard), .time_ms = 61'000},
                     .origin = origin ? DocumentOf(*origin) : nullptr,
                     .vote = DocumentOf(Moved()),
                     .node = node},
          .lag_ms = 2500};
}

/// The node that gets one of the migrating slots, or the refusal.
std::string PromotedOwner(const std::vector<StandbyState>& standbys) {
  const Result<PromotionPlan> plan = PlanPromotion(standbys, 0);
  if (!plan) return plan.error().message;
  EXPECT_TRUE(CheckTopology(plan->first));
  return std::to_string(plan->first.OwnerOf(150)->replicas.at(0).node);
}

TEST(PromotionPlanTest, ASlotGoesToAStandbyThatHasAllItsData) {
  EXPECT_EQ(PromotedOwner({StandbyOf(10, 0, Moved()), StandbyOf(11, 1, Moved())}), "11");
  EXPECT_EQ(PromotedOwner({StandbyOf(10, 0, Unmoved()), StandbyOf(11, 1, Moved())}), "11");
  EXPECT_EQ(PromotedOwner({StandbyOf(10, 0, Moved()), StandbyOf(11, 1, Arrived())}), "11");
  EXPECT_EQ(PromotedOwner({StandbyOf(10, 0, Unmoved()), StandbyOf(11, 1, Unmoved())}), "10");
  EXPECT_EQ(PromotedOwner({StandbyOf(10, 0, Moved()), StandbyOf(11, 1, Unmoved())}),
            "no standby has a complete copy of 100 slots of shard 1");
}

// The first records of a new shard precede its origin, and have none of its slots.
TEST(PromotionPlanTest, AStateWithoutAnOriginIsNoCopy) {
  EXPECT_THAT(PromotedOwner({StandbyOf(10, 0, Moved()), StandbyOf(11, 1, std::nullopt)}),
              testing::EndsWith("slots of shard 1"));
  EXPECT_EQ(PromotedOwner({StandbyOf(11, 1, std::nullopt)}),
            "no standby has a complete copy of any slot");
}

TEST(PromotionPlanTest, SlotsThatHaveMovedOnAreAsOldAsTheReceiversStandby) {
  StandbyState receiver = StandbyOf(11, 1, Unmoved());
  receiver.lag_ms = 9000;
  const PromotionPlan plan = *PlanPromotion(std::vector{StandbyOf(10, 0, Unmoved()), receiver}, 0);
  EXPECT_THAT(plan.losses, testing::HasSubstr("which was 9.0 s ago\nshard 1"));
}

TEST(PromotionPlanTest, EachShardKeepsItsNewestStandbyAndNeedsNoReplica) {
  const PromotionPlan plan =
      *PlanPromotion(std::vector{StandbyOf(12, 1, Moved(), 10), StandbyOf(11, 1, Moved()),
                                 StandbyOf(10, 0, Moved())},
                     1000);
  EXPECT_EQ(plan.first.nodes.size(), 3U);
  EXPECT_FALSE(HasStandbys(plan.first));
  EXPECT_EQ(plan.first.ShardWith(11), nullptr);
  EXPECT_EQ(ShardRules::Of(plan.first).replicas, 0U);
  EXPECT_EQ(ShardRules::Of(plan.first).shards_max, 2U);
  EXPECT_EQ(DueIdSkip(plan.first, 1), (IdSkip{1000, true}));
  EXPECT_EQ(PromotedFrom(plan.first), Moved().cluster);
  EXPECT_THAT(plan.losses, testing::HasSubstr("shard 1: far:12 has all writes up to 1970-01-01 "
                                              "00:01:01 UTC, which was 2.5 s ago\n"));
}

}  // namespace
}  // namespace cloakroom
