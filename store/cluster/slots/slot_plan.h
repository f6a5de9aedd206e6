#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/cluster/failover/memory_scan.h"
#include "store/cluster/ring/rebalance_plan.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Converts `ranges` to a SlotMap. Friend slots are indexed by the number of their key slot.
[[nodiscard]] SlotMap OwnersOf(std::span<const SlotRange> ranges);

/// Each shard's target share of the slots.
struct ShardShares {
  std::vector<uint64_t> exact;  // in the order of the topology's shards
  ShardList rounded;            // for the ring, on which an ordinary shard has weight one
};
/// A shard's share is proportional to its weight times the memory of its smallest node. A departing
/// shard gets nothing, and neither does a new one that lacks replicas. Friend slots go to dedicated
/// shards and key slots to the others, or to all shards if none of that kind can take them.
[[nodiscard]] ShardShares SharesOf(const Topology& topology, bool of_friends = false);

/// The virtual nodes that place the key slots. Empty if the cluster places by ranges.
[[nodiscard]] HashRing RingOf(const Topology& topology);

/// The topology after `count` shards have joined together and all moves have ended. They have the
/// memory of the newest shard. Only its shard ids and slot owners are meaningful.
///   precondition  the topology has a shard
[[nodiscard]] Topology ForecastGrowth(Topology topology, size_t count);

/// Migration leaves 1/kFreePart of a shard's memory free. Otherwise the shard would evict data or
/// refuse its own clients.
inline constexpr uint64_t kFreePart = 10;

/// Checks that each shard has memory for its incoming slots. Assumes that all slots of a shard are
/// equally large.
///   memory  the usage of each primary. An unlisted shard has not reported it
///   errors  kUnavailable  the message names a shard, its incoming size, and its capacity.
///                         Or it names an unlisted shard on which the result depends
[[nodiscard]] Result<void> CheckCapacity(const Topology& topology,
                                         const std::map<ShardId, NodeMemory>& memory);

/// Chooses the slots that a shard hands over, according to the cluster's SlotPlacement.
class SlotPlan {
 public:
  /// The next slots that `from` should hand over to one other shard, in order. No value: none.
  ///   size_of  a slot's estimated size. The total is at most `size_max`, or that of one slot
  [[nodiscard]] std::optional<SlotTransfer> Next(const Topology& topology, ShardId from,
                                                 FunctionRef<uint64_t(uint32_t slot)> size_of,
                                                 uint64_t size_max, size_t slots_max = kSlotCount);
  /// The moves that Next has planned for its shard. Some may already be done.
  [[nodiscard]] const std::vector<SlotMove>& moves() const { return moves_; }
  /// How many slots are still to move, in the whole cluster.
  [[nodiscard]] static uint32_t Left(const Topology& topology);

 private:
  std::vector<SlotMove> moves_;
};

}  // namespace cloakroom
