#pragma once

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// Whether `self` makes the cluster-wide changes. That is the first live voter, preferably one
/// that is not outgoing. False on all nodes during a change of voters.
[[nodiscard]] bool DecidesForAll(const Topology& topology, NodeId self,
                                 SinceContact since_contact_ms);

/// Takes one step towards the best set of voters: up to three, or five with several shards, that
/// are neither outgoing nor lost, and are far apart. PROTOCOL.md defines the cost.
///   precondition  DecidesForAll is true for `self`
///   returns       whether `next` has changed
[[nodiscard]] bool MendVoters(Topology& next, NodeId self, SinceContact since_contact_ms);

}  // namespace cloakroom
