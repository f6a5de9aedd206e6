#pragma once

#include <cstddef>
#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Runs a cluster without other faults, whose event loops stall. The seed picks one scenario:
///   - Any nodes are busy for less than 5 s, or the network is slow. No client sees an error, and
///     nothing fails over.
///   - A busy primary is killed, frozen or cut off, or stays busy. It is replaced in time. Its
///     request is not sent to the successor, and other reads are.
///   - A successor stalls before it hears of its appointment, and keeps its role.
///   - A longer failover timeout postpones the election, and leaves the lease as it is.
/// The cluster has 3 to 7 nodes, plus `more_nodes`.
[[nodiscard]] ClusterSimulation SimulateBusyNodes(uint64_t seed, size_t more_nodes = 0,
                                                  bool trace = false);

}  // namespace cloakroom
