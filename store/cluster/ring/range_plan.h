#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Balances the shards with the fewest moves, like RebalancePlan, but moves adjacent slots. This
/// keeps the list of ranges short, which matters because some clients fetch it for every page.
///
/// An underfull shard first takes slots adjacent to its own ranges, and starts a new range only if
/// there are none. Short ranges are given away first, which defragments the map.
///
///   shares   see Imbalance
///   returns  the moves, deterministic on any machine. Moves between two shards are ordered as the
///            receiver's ranges grow, so applying only a prefix of them leaves no gap
///   errors   those of CheckShards
///   cost     O(slots), and sorting the ranges and the shards
[[nodiscard]] Result<std::vector<SlotMove>> RangePlan(const SlotMap& owners,
                                                      std::span<const WeightedShard> shards,
                                                      std::span<const uint64_t> shares = {});

}  // namespace cloakroom
