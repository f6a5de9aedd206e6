#include <gtest/gtest.h>

#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/topology/topology_document.h"

namespace cloakroom {
namespace {

/// Shard 0 has the first half of the slots, and shard 1 the second.
Topology TwoHalves() {
  Topology topology{.cluster = 1, .version = 1, .list = 1, .voters = {1}, .voters_before = {1}};
  for (ShardId id = 0; id < 2; ++id) {
    const NodeId node = id + 1;
    topology.nodes.push_back({.id = node, .host = "n", .link_port = 1});
    topology.shards.push_back({.id = id, .replicas = {{.node = node, .in_sync = true}}});
  }
  topology.slots = {{0, 8191, 0}, {8192, 16383, 1}};
  return topology;
}

void MoveAllPlanned(Topology& topology) {
  for (const ShardId from : {0U, 1U}) {
    SlotPlan plan;
    while (const auto next = plan.Next(
               topology, from, [](uint32_t) { return 0; }, 1, 5000))
      AssignSlots(topology, next->slots, next->to);
  }
  EXPECT_EQ(SlotPlan::Left(topology), 0U);
}

// The topology must stay readable by older versions until a shard is dedicated to friendships.
TEST(FriendSlotsTest, SeparatingFriendSlotsKeepsTheirOwners) {
  Topology topology = TwoHalves();
  topology.shards[0].transfer = {1, 1, {{5, 9}}};
  const SlotSet own = SlotsOwnedBy(topology, 0);
  const SlotSet moving = SlotsOf(topology, topology.shards[0].transfer);
  EXPECT_TRUE(own[kSlotCount + 8191] && moving[kSlotCount + 5]);
  EXPECT_EQ((*EncodeTopology(topology))->bytes[0], 2);

  SeparateFriendSlots(topology);
  topology.shards[1].dedicated = true;
  EXPECT_EQ(SlotsOwnedBy(topology, 0), own);
  EXPECT_EQ(SlotsOf(topology, topology.shards[0].transfer), moving);
  const std::string bytes = (*EncodeTopology(topology))->bytes;
  EXPECT_EQ(bytes[0], 3);
  EXPECT_EQ((*DecodeTopology(bytes))->topology, topology);
}

TEST(FriendSlotsTest, FriendSlotsMoveToADedicatedShardAndBack) {
  Topology topology = TwoHalves();
  SeparateFriendSlots(topology);
  topology.shards[1].dedicated = true;
  MoveAllPlanned(topology);
  EXPECT_EQ(CountSlots(topology.slots, 0), kSlotCount);
  EXPECT_EQ(CountSlots(topology.friend_slots, 1), kSlotCount);

  topology.shards[1].dedicated = false;
  MoveAllPlanned(topology);
  EXPECT_EQ(CountSlots(topology.slots, 0), kSlotCount / 2);
  EXPECT_EQ(CountSlots(topology.friend_slots, 0), kSlotCount / 2);
}

TEST(FriendSlotsTest, DedicatedShardTakesAllSlotsIfNoOtherShardRemains) {
  Topology topology = TwoHalves();
  SeparateFriendSlots(topology);
  topology.shards[1].dedicated = topology.shards[0].leaves = true;
  MoveAllPlanned(topology);
  EXPECT_TRUE(SlotsOwnedBy(topology, 1).all());
}

}  // namespace

}  // namespace cloakroom
