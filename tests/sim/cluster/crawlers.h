#pragma once

#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Floods two full shards with anonymous sessions: before and after a failover, and after slots
/// have moved. Logins must succeed in any shard, and sessions that were read after their first
/// minute must survive. All copies of a shard must end up equal.
[[nodiscard]] ClusterSimulation SimulateCrawlers(uint64_t seed, bool trace = false);

}  // namespace cloakroom
