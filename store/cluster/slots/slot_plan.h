#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/cluster/failover/memory_survey.h"
#include "store/cluster/ring/rebalance_plan.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The owners of all key slots, or of all friend slots by the numbers of their key slots.
[[nodiscard]] SlotMap OwnersOf(std::span<const SlotRange> ranges);

/// What each shard is to get of the slots.
struct ShardShares {
  std::vector<uint64_t> exact;  // in the order of the topology's shards
  ShardList rounded;            // for the ring, on which an ordinary shard has weight one
};
/// A shard gets as much as the memory of its smallest node is worth, times its weight. One that
/// leaves gets nothing, and neither does a new one that lacks replicas. Friend slots
/// go to the dedicated shards, and key slots to the others. If none of these can take them, they go
/// to all.
[[nodiscard]] ShardShares SharesOf(const Topology& topology, bool of_friends = false);

/// The virtual nodes that place the key slots. Empty if the cluster places by ranges.
[[nodiscard]] HashRing RingOf(const Topology& topology);

/// The topology after `count` shards have joined together and all moves have ended. They have the
/// memory of the newest shard. Only its shard ids and slot owners are meaningful.
///   precondition  the topology has a shard
[[nodiscard]] Topology ForecastGrowth(Topology topology, size_t count);

/// This part of a shard's memory stays free of slots that move in. Otherwise the shard would evict,
/// or refuse its own clients.
inline constexpr uint64_t kFreePart = 10;

/// Checks that each shard has memory for the slots that it is to get. All slots of a shard count as
/// equally large.
///   memory  what the primaries use. A shard that is left out counts as empty
///   errors  kUnavailable  the message names a shard, what it would get, and what it can take
[[nodiscard]] Result<void> CheckRoom(const Topology& topology,
                                     const std::map<ShardId, NodeMemory>& memory);

/// Knows which slots a shard should hand over, by the SlotPlacement of the cluster.
class SlotPlan {
 public:
  /// The next slots that `from` should hand over to one other shard, in order. No value: none.
  ///   size_of  about how much a slot holds. The sum is at most `size_max`, or that of one slot
  [[nodiscard]] std::optional<SlotTransfer> Next(const Topology& topology, ShardId from,
                                                 FunctionRef<uint64_t(uint32_t slot)> size_of,
                                                 uint64_t size_max, size_t slots_max = kSlotCount);
  /// What Next has planned for its shard. Some of it may be done.
  [[nodiscard]] const std::vector<SlotMove>& moves() const { return moves_; }
  /// How many slots are still to move, in the whole cluster.
  [[nodiscard]] static uint32_t Left(const Topology& topology);

 private:
  std::vector<SlotMove> moves_;
};

}  // namespace cloakroom
