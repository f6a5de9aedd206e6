#pragma once

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Whether `self` makes the changes that concern the whole cluster: it is the first living voter,
/// if possible one that stays.
[[nodiscard]] bool DecidesForAll(const Topology& topology, NodeId self, SilenceOf silent_ms);

/// Takes one step towards the best voters: up to three, or five if there are several shards, that
/// stay, are not lost, and are far apart. PLACEMENT.md has the cost that each step lowers.
///   precondition  `self` decides for all
///   returns       whether `next` has changed
[[nodiscard]] bool MendVoters(Topology& next, NodeId self, SilenceOf silent_ms);

}  // namespace cloakroom
