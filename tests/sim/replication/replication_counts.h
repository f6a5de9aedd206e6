#pragma once

#include <cstdint>
#include <string>

namespace cloakroom {

/// Counts the faults and events in a run of the replication's simulation.
struct ReplicationCounts {
  // Faults.
  uint64_t delays = 0;        // directions that became slow
  uint64_t blocks = 0;        // directions that were blocked
  uint64_t cuts = 0;          // connections that broke
  uint64_t halves = 0;        // connections of which one side did not see the break
  uint64_t refusals = 0;      // connects that were refused
  uint64_t full = 0;          // writes that the kernel took only in part
  uint64_t kills = 0;         // processes that were killed
  uint64_t power_cuts = 0;    // machines that lost their power
  uint64_t cut_blocking = 0;  // power cuts in the middle of a blocking call
  uint64_t stops = 0;         // processes that stood still for a while
  uint64_t clock_steps = 0;
  uint64_t slow_disks = 0;
  uint64_t failed_syncs = 0;  // processes that stopped because a sync failed
  uint64_t new_disks = 0;     // machines that came back with an empty disk
  // What operators did.
  uint64_t promotions = 0;
  uint64_t second_primaries = 0;  // promotions while another primary served
  uint64_t followings = 0;        // replicas that got another primary
  uint64_t chains = 0;            // nodes that got a replica as their primary
  uint64_t demotions = 0;         // primaries that became replicas
  uint64_t images = 0;            // images that were requested
  uint64_t failovers = 0;         // planned failovers
  uint64_t aborted = 0;           // failovers that were aborted
  // What happened.
  uint64_t confirmed = 0;      // logins with a reply after enough replicas had them
  uint64_t unconfirmed = 0;    // NOREPLICAS errors
  uint64_t partial = 0;        // replicas that continued without an image
  uint64_t full_syncs = 0;     // replicas that got an image
  uint64_t broken_syncs = 0;   // images that were cut off
  uint64_t ended_in_sync = 0;  // processes that ended during a sync
  uint64_t given_up = 0;       // promotions during a sync, which begin with an empty state
  uint64_t taken_over = 0;     // replicas that took over in a planned failover
  uint64_t resumed = 0;        // primaries that continued after a failed failover
  uint64_t doubts = 0;         // nodes that did not know for a while which node was the primary
  uint64_t back_in_doubt = 0;  // starts in that state
  uint64_t remembered = 0;     // starts in a role that the configuration did not have
  uint64_t lost = 0;           // starts without some records that were not promised
  uint64_t diverged = 0;       // records that nodes have given up
  uint64_t kept = 0;           // times that given up records were kept in a file
  uint64_t imaged = 0;         // times that the whole state was kept instead
  uint64_t acknowledged = 0;   // acknowledgements that were checked
  uint64_t converged = 0;      // times that all nodes became equal
  uint64_t timed = 0;          // records whose time was compared with the one before

  void Add(const ReplicationCounts& other);
  [[nodiscard]] std::string Text() const;
  /// The smallest count. 0 means that something did not happen.
  [[nodiscard]] uint64_t Least() const;
};

}  // namespace cloakroom
