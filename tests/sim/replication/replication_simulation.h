#pragma once

#include <cstdint>
#include <string>

#include "tests/sim/replication/replication_counts.h"

namespace cloakroom {

/// The result of one seed.
struct ReplicationSimulation {
  std::string problem;  // a broken promise; empty: none
  ReplicationCounts counts;
  uint64_t records = 0;    // records executed by primaries
  uint64_t steps = 0;      // steps of time
  int64_t virtual_ms = 0;  // simulated time
  uint64_t hash = 0;       // depends on all events
};

struct SimulationOptions {
  bool trace = false;  // prints the events
  uint64_t steps = 0;  // the least number of steps
};

/// Runs several whole servers on one network, with their disks, clocks and clients. All of these
/// have faults, and operators promote and re-point servers at any moment. It checks:
///   - A replica has the records that the primaries of its lineage have executed. Its state is what
///     these make of an empty keyspace.
///   - A replica has what it has acknowledged. What it has acknowledged to be on disk survives a
///     power cut.
///   - What a process has promised to clients survives a kill, or a power cut if it was promised at
///     that level.
///   - With `ack replicas N`, a session whose login got a reply is on N replicas.
///   - When a former primary gives up records, exactly these are kept in a file. If it has nothing
///     in common with the new primary, an image of its whole state is kept.
///   - A replica that takes over in a planned failover has all records of the former primary, which
///     executes no more. A failover ends, and succeeds if there are no faults.
///   - When all faults have ended, all nodes become equal to the only primary in limited time.
[[nodiscard]] ReplicationSimulation SimulateReplication(uint64_t seed,
                                                        const SimulationOptions& options = {});

}  // namespace cloakroom
