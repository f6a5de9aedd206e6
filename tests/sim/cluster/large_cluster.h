#pragma once

#include <cstddef>
#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Forms a cluster of `nodes` in three zones, and checks that
///   - it becomes balanced without a failover, in a number of changes that is linear in its size;
///   - each node is ready and knows which others are alive;
///   - a client is served within 1 s after a partial partition, and after the loss of a primary;
///   - all shards serve within 5 s after the loss of the zone with the most voters.
/// The counts of the result have the measured times.
[[nodiscard]] ClusterSimulation SimulateLargeCluster(uint64_t seed, size_t nodes, bool trace);

}  // namespace cloakroom
