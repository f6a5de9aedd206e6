#pragma once

#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Runs a cluster without other faults, whose event loops stall. The seed picks one scenario:
///   - Any nodes are busy for less than 5 s, or the network is slow. No client sees an error, and
///     nothing fails over.
///   - A busy primary is killed, frozen or cut off, or stays busy. It is replaced in time. Its
///     request is not sent to the successor, and other reads are.
///   - A longer failover timeout postpones the election, and leaves the lease as it is.
[[nodiscard]] ClusterSimulation SimulateBusyNodes(uint64_t seed, bool trace = false);

}  // namespace cloakroom
