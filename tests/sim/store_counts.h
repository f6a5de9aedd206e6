#pragma once

#include <cstdint>
#include <string>

namespace cloakroom {

/// Counts the faults and events in a run of the store's simulation.
struct StoreCounts {
  uint64_t kills = 0;
  uint64_t power_cuts = 0;
  uint64_t clean_ends = 0;
  uint64_t ends_in_image = 0;  // ends while an image was being written
  uint64_t ends_in_start = 0;  // ends during a recovery
  uint64_t cut_back = 0;       // recoveries without some records that were not promised
  uint64_t failed_sync_stops = 0;
  uint64_t images = 0;  // finished images
  uint64_t failed_images = 0;
  uint64_t rotten_images = 0;   // bits flipped in the newest image
  uint64_t fallbacks = 0;       // starts from an older image
  uint64_t rotten_logs = 0;     // bits flipped in the log
  uint64_t refused_starts = 0;  // starts refused because of damage
  uint64_t refused_writes = 0;
  uint64_t came_back = 0;  // times that writes were accepted again
  uint64_t evictions = 0;
  uint64_t compressed = 0;    // values
  uint64_t log_switches = 0;  // times that the log was switched on or off
  uint64_t clock_steps = 0;   // steps of the wall clock
  uint64_t timed_starts = 0;  // starts whose time was checked

  void Add(const StoreCounts& other);
  [[nodiscard]] std::string Text() const;
  /// The smallest count. 0 means that something did not happen.
  [[nodiscard]] uint64_t Least() const;
};

}  // namespace cloakroom
