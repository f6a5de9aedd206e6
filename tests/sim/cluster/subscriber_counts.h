#pragma once

#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Subscribers come and go at all nodes, also while a node is partitioned or restarts. PUBSUB must
/// be exact in a healthy cluster and prompt during a fault. The counts of PUBLISH, transactions and
/// scripts must become exact without further commands.
[[nodiscard]] ClusterSimulation SimulateSubscriberCounts(uint64_t seed, bool trace = false);

}  // namespace cloakroom
