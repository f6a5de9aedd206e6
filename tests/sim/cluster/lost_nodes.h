#pragma once

#include <cstdint>

#include "tests/sim/cluster/simulation.h"

namespace cloakroom {

/// Nodes are lost for good. With an even seed, the operator abandons a shard while the others fail
/// over, and no id may repeat. With an odd seed, a single shard gets a replacement node, and
/// must not split while clients need a single shard.
[[nodiscard]] ClusterSimulation SimulateLostNodes(uint64_t seed, bool trace = false);

/// The operator rolls a shard back in place after a replica has joined that cannot roll back. The
/// rollback must hold in whichever order the nodes start and restart. With every fourth seed, one
/// replica of a running shard is rolled back instead, which must lose nothing.
[[nodiscard]] ClusterSimulation SimulateRollback(uint64_t seed, bool trace = false);

/// The operator replaces a live node, which must make no second shard. Then one node gets a bad
/// password and, if the cluster has a secret, another secret, and a failover ends a copy-out. Every
/// node must show these warnings until they are resolved, also after it has restarted.
[[nodiscard]] ClusterSimulation SimulateMaintenance(uint64_t seed, bool trace = false);

}  // namespace cloakroom
