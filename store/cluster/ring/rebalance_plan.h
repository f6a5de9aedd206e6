#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Computes which slots must move so that the load of all shards is level, and no slot more.
///
/// It begins with any state. Slots may have no owner, owners may be missing in `shards`, and
/// drained shards have weight 0. Imbalance says how many slots each shard gives or takes.
///
/// Among such plans it picks the one that follows the ring of `shards`. Again and again, the slot
/// moves that passes the fewest virtual nodes on its way to a shard in need. So a slot goes to its
/// natural owner if it can, and one that is at its natural owner leaves last. After any subset of
/// the moves, a new plan consists of exactly the others.
///
///   vnodes   virtual nodes for weight one, above 0; must be the same on all nodes
///   shares   one number for each shard, in proportion to its weight but more exact. If they are
///            given, the weights only place the shards on the ring. Each is below 2^50
///   returns  the moves, by slot; the same list for the same arguments, on any machine
///   errors   those of CheckShards
///   cost     O(slots + virtual nodes), each times a logarithm: 1 ms for 10 shards, 40 for 1000.
///            O(slots) if the load is level
[[nodiscard]] Result<std::vector<SlotMove>> RebalancePlan(const SlotMap& owners,
                                                          std::span<const WeightedShard> shards,
                                                          uint32_t vnodes = kVirtualNodes,
                                                          std::span<const uint64_t> shares = {});

}  // namespace cloakroom
