#pragma once

#include "store/base/function_ref.h"
#include "store/cluster/topology/topology.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Commits `newest` as the origin of shard `self`, unless it adds nothing that a recovery needs.
/// Only a primary calls this. See PROTOCOL.md, "The origin of a state".
///   is_whole  whether all slots of the transfer from a shard have arrived
void WriteOrigin(Shard& shard, ShardId self, const Topology& newest,
                 FunctionRef<bool(ShardId from)> is_whole);

/// The slots that shard `self` of `cluster` owns according to its logged origin.
[[nodiscard]] SlotSet SlotsInOrigin(const Shard& shard, ShardId self, ClusterId cluster);

}  // namespace cloakroom
