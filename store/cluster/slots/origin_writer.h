#pragma once

#include "store/base/function_ref.h"
#include "store/cluster/topology/topology.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Commits `newest` as the origin of the state of shard `self`, if a recovery would find anything
/// new in it. Only a primary calls this. PROTOCOL.md has the rules.
///   is_whole  whether the slots that a shard hands over to this one have all arrived
void WriteOrigin(Shard& shard, ShardId self, const Topology& newest,
                 FunctionRef<bool(ShardId from)> is_whole);

}  // namespace cloakroom
