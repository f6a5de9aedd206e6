// Clusters of up to a thousand shards. Their slots move transfer by transfer, and each shard plans
// for itself.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/ring/range_plan.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/features.h"
#include "store/cluster/topology/topology_document.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {
namespace {

/// A level cluster whose shards have two nodes each. The parameter is the number of shards.
class LargeClusterTest : public testing::TestWithParam<uint32_t> {
 protected:
  LargeClusterTest() {
    topology.settings = ShardRules::SettingsOf(1, 0);
    for (uint32_t i = 0; i < GetParam(); ++i) AddShard();
    topology.voters = topology.voters_before = {topology.nodes[0].id};
    const std::vector<SlotMove> moves = *RebalancePlan({}, EqualShards(GetParam()));
    for (const SlotMove& move : moves) topology.slots.push_back({move.slot, move.slot, move.to});
    AssignSlots(topology, {}, kNoShard);  // joins the ranges
  }

  void AddShard() {
    const ShardId id = shards_made_++;
    TopologyShard shard{.id = id, .epoch = FirstEpochOf(id), .run = UINT64_MAX};
    for (const uint32_t copy : {0U, 1U}) {
      const NodeId node = UINT64_MAX / 2 + 2 * id + copy;
      topology.nodes.push_back(
          {.id = node,
           .host = fmt::format("cloakroom-{}.cloakroom.sessions.svc.cluster.local", 2 * id + copy),
           .port = 6379,
           .link_port = 16379,
           .cluster_client_port = 6380,
           .build = kNodeBuild,
           .memory_mib = 64 << 10,
           .shard = id});
      shard.replicas.push_back({.node = node, .incarnation = UINT64_MAX, .in_sync = true});
      shard.primary = node;
    }
    topology.shards.push_back(std::move(shard));
  }

  /// Levels the shards. Exactly as many slots must move as the best of all plans would move.
  void ExpectOptimum(const char* change) {
    SCOPED_TRACE(change);
    const int64_t optimum = Optimum();
    const int64_t moved = Level();
    EXPECT_GT(optimum, 0);
    EXPECT_EQ(moved, optimum);
    EXPECT_EQ(SlotPlan::Left(topology), 0U);
    std::map<ShardId, int64_t> counts = Counts();
    for (const auto& [shard, fair] : FairShares())
      EXPECT_LT(std::abs(static_cast<double>(counts[shard]) - fair), 1) << "shard " << shard;
  }

  SeededRandom random{GetParam()};
  Topology topology{.cluster = 1, .version = 1, .list = 1};

 private:
  [[nodiscard]] std::map<ShardId, int64_t> Counts() const {
    std::map<ShardId, int64_t> counts;
    for (const SlotRange& range : topology.slots)
      counts[range.shard] += range.last - range.first + 1;
    return counts;
  }

  [[nodiscard]] std::map<ShardId, double> FairShares() const {
    double total = 0;
    for (const TopologyShard& shard : topology.shards) total += shard.leaves ? 0 : shard.weight;
    std::map<ShardId, double> shares;
    for (const TopologyShard& shard : topology.shards)
      shares[shard.id] = shard.leaves ? 0 : double{kSlotCount} * shard.weight / total;
    return shares;
  }

  /// Each shard must give up what exceeds the floor of its share. Rounding down leaves some slots
  /// over. Each of them may stay at a shard whose share has a fraction.
  [[nodiscard]] int64_t Optimum() const {
    std::map<ShardId, int64_t> counts = Counts();
    int64_t excess = 0;
    int64_t over = kSlotCount;
    int64_t may_keep = 0;
    for (const auto& [shard, fair] : FairShares()) {
      const auto floor = static_cast<int64_t>(fair);
      over -= floor;
      excess += std::max<int64_t>(counts[shard] - floor, 0);
      if (counts[shard] > floor && fair != std::floor(fair)) ++may_keep;
    }
    return excess - std::min(over, may_keep);
  }

  /// The shards that look for something to hand over. To save time, a large cluster has only those
  /// that lose slots by its first plan, and three others.
  [[nodiscard]] std::vector<size_t> Planners() {
    const ShardShares shares = SharesOf(topology);
    const auto moves = RangePlan(OwnersOf(topology.slots), shares.rounded, shares.exact);
    std::set<ShardId> givers;
    for (const SlotMove& move : *moves) givers.insert(move.from);
    std::vector<size_t> planners;
    const size_t count = topology.shards.size();
    for (size_t i = 0; i < count; ++i)
      if (count < 50 || givers.contains(topology.shards[i].id) || i % (count / 3) == 1)
        planners.push_back(i);
    return planners;
  }

  /// Has the shards end one transfer and begin the next in a random order, until none has anything
  /// to do. So they plan while others have done some of their moves. Returns how many slots moved.
  int64_t Level() {
    int64_t moved = 0;
    for (std::vector<size_t> busy = Planners(); !busy.empty();) {
      const auto turn = busy.begin() + static_cast<ptrdiff_t>(random.Below(busy.size()));
      TopologyShard& shard = topology.shards[*turn];
      for (const SlotSpan& span : shard.transfer.slots) moved += span.last - span.first + 1;
      AssignSlots(topology, shard.transfer.slots, shard.transfer.to);
      if (random.Below(8) == 0) plans_.erase(shard.id);  // another node becomes the primary
      const std::optional<SlotTransfer> next = plans_[shard.id].Next(
          topology, shard.id, [](uint32_t) { return 1; }, 300);
      shard.transfer = next.value_or(SlotTransfer());
      EXPECT_TRUE(CheckTopology(topology));
      if (!next) busy.erase(turn);
    }
    return moved;
  }

  ShardId shards_made_ = 0;
  std::map<ShardId, SlotPlan> plans_;
};

TEST_P(LargeClusterTest, EachChangeMovesTheFewestSlotsAndEndsWithFairShares) {
  AddShard();
  ExpectOptimum("a join");
  topology.shards[1].leaves = true;
  ExpectOptimum("a leave");
  topology.shards.erase(topology.shards.begin() + 1);
  topology.shards[0].weight = 1300;
  ExpectOptimum("a larger weight");
  topology.shards[1].weight = 370;
  ExpectOptimum("a smaller weight");
  topology.shards[2].weight = 0;
  ExpectOptimum("a drain");
  if (GetParam() > 100) return;  // it would take seconds
  AddShard();
  AddShard();
  topology.shards[0].leaves = true;
  ExpectOptimum("two joins and a leave at once");
}

// The document is largest if no two neighbouring slots have one owner, and all are on their way.
TEST_P(LargeClusterTest, TheMostFragmentedTopologyFitsIntoADocument) {
  topology.slots.clear();
  for (uint16_t slot = 0; slot < kSlotCount; ++slot) {
    TopologyShard& shard = topology.shards[slot % GetParam()];
    topology.slots.push_back({slot, slot, shard.id});
    shard.transfer.to = (shard.id + 1) % GetParam();
    shard.transfer.slots.push_back({slot, slot});
  }
  const Result<TopologyDocumentPtr> encoded = EncodeTopology(topology);
  ASSERT_TRUE(encoded) << encoded.error().message;
  std::printf("%u shards: %zu bytes\n", GetParam(), (*encoded)->bytes.size());
  EXPECT_LT((*encoded)->bytes.size(), kTopologyBytesMax / 2);
  const Result<TopologyDocumentPtr> decoded = DecodeTopology((*encoded)->bytes);
  ASSERT_TRUE(decoded) << decoded.error().message;
  EXPECT_TRUE((*decoded)->topology == topology);
}

INSTANTIATE_TEST_SUITE_P(Shards, LargeClusterTest, testing::Values(3, 4, 10, 1000),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace cloakroom
