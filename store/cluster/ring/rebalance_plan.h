#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Computes the smallest set of slot moves that balances the shards.
///
/// Any initial state is valid: slots may be unowned, owners may be missing from `shards`, and
/// drained shards have weight 0. Imbalance determines how many slots each shard gives or takes.
///
/// The ring chooses the slots. Each step moves the slot that passes the fewest virtual nodes to
/// reach an underfull shard. A slot thus goes to its natural owner if possible, and leaves that
/// owner last. After any subset of the moves, a new plan consists of exactly the remaining ones.
///
///   vnodes   virtual nodes for weight one, above 0; must be the same on all nodes
///   shares   one number for each shard, in proportion to its weight but more exact. If they are
///            given, the weights only place the shards on the ring. Each is below 2^50
///   returns  the moves, by slot; the same list for the same arguments, on any machine
///   errors   those of CheckShards
///   cost     O(slots + virtual nodes), each times a logarithm: 1 ms for 10 shards, 40 for 1000.
///            O(slots) if the shards are already balanced
[[nodiscard]] Result<std::vector<SlotMove>> RebalancePlan(const SlotMap& owners,
                                                          std::span<const WeightedShard> shards,
                                                          uint32_t vnodes = kVirtualNodes,
                                                          std::span<const uint64_t> shares = {});

}  // namespace cloakroom
