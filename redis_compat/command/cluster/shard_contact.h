#pragma once

#include <algorithm>
#include <cstdint>

#include "redis_compat/command/cluster/cluster_control.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// For how long this node has heard from no node that could serve `shard`. Returns 0 for nullptr,
/// and for a shard with a node that has not made contact yet.
[[nodiscard]] inline TimeMs UnreachableMs(const ClusterControl& cluster,
                                          const TopologyShard* shard) {
  if (shard == nullptr) return 0;
  TimeMs unreachable_ms = INT64_MAX;
  for (const ShardReplica& replica : shard->replicas)
    if (replica.in_sync)
      unreachable_ms = std::min(unreachable_ms, cluster.LastContact(replica.node).since_contact_ms);
  return unreachable_ms == INT64_MAX ? 0 : std::max<TimeMs>(unreachable_ms, 0);
}

}  // namespace cloakroom
