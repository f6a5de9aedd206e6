#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Levels the shards with the fewest moves, as RebalancePlan does, and picks slots that lie side by
/// side. So the owners form few ranges: clients fetch the list of them, some for every page.
///
/// A shard in need first takes what borders on its own ranges, and begins a new range only if
/// nothing does. Short ranges are given away first, so that a fragmented map gets simpler.
///
///   shares   see Imbalance
///   returns  the moves, the same for the same arguments on any machine. The moves between two
///            shards are in the order in which the taker's ranges grow. So carrying out only the
///            first of them leaves no gap
///   errors   those of CheckShards
///   cost     O(slots), and sorting the ranges and the shards
[[nodiscard]] Result<std::vector<SlotMove>> RangePlan(const SlotMap& owners,
                                                      std::span<const WeightedShard> shards,
                                                      std::span<const uint64_t> shares = {});

}  // namespace cloakroom
