#pragma once

#include <cstdint>
#include <vector>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Adds `self` to the nodes, or updates its entry.
///   returns  whether `next` has changed
[[nodiscard]] bool EnterNode(Topology& next, const TopologyNode& self);

/// Removes the nodes that leave, and that have neither a vote nor a replica any more.
///   returns  whether `next` has changed
[[nodiscard]] bool RemoveLeftNodes(Topology& next);

// What the primary of a shard makes of the placement.

/// Adds a replica of `shard` on each node that is meant for it, is alive, and has no replica.
///   newest   the newest record of the shard
///   returns  whether `shard` has changed
[[nodiscard]] bool AddReplicas(const Topology& topology, TopologyShard& shard, uint64_t newest,
                               SilenceOf silent_ms);

/// The nodes that give up their replica of `shard` now, because they leave or are meant for another
/// shard. One that is not silent keeps it until the nodes that stay have as many replicas in step
/// as the shard needs or can get. In a shard that leaves, it keeps it to the end.
[[nodiscard]] std::vector<NodeId> ReleasedReplicas(const Topology& topology,
                                                   const TopologyShard& shard, SilenceOf silent_ms);

/// The replicas in step that are best fit to take over from the primary. Those that avoid failover
/// are among them only if there are no others, and so are those that are to give up their replica.
[[nodiscard]] std::vector<NodeId> HeirsOf(const Topology& topology, const TopologyShard& shard);

}  // namespace cloakroom
