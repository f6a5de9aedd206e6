#pragma once

#include <cstdint>

#include "tests/sim/cluster/simulation.h"
#include "tests/sim/cluster/world.h"

namespace cloakroom {

/// Hangs the writes, the syncs or all operations of a disk, until `disk.stalled` is reset.
void HangDisk(World& world, Host& host);

/// Runs a cluster with one disk fault, and checks what the manual promises for it. By the seed,
///   - a primary's disk hangs or is full: a replica serves within 10 s, and all nodes name the
///   disk;
///   - a replica's disk hangs: it does not get the role, even on request;
///   - all disks are slow, or those of most voters hang: no primary changes;
///   - all disks are full: sessions can be read, ended and blocked, also after a failover.
/// Afterwards the cluster must become whole, and have every write that it has acknowledged.
[[nodiscard]] ClusterSimulation SimulateDiskFault(uint64_t seed, bool trace = false);

/// Runs a cluster of one to three shards. At each node in turn, one connection pipelines logouts
/// and reads while no fsync returns. All logouts must be executed, and none confirmed.
[[nodiscard]] ClusterSimulation SimulatePipelinedLogouts(uint64_t seed, bool trace = false);

}  // namespace cloakroom
