#pragma once

#include <cstdint>
#include <optional>

#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/persistence.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// A replica is *starved* from when it, or a replica above it, stops following for lack of disk
/// space until it has caught up. It then lacks more than the last logouts, so it must not become a
/// primary with its sessions. The marker file `starved` keeps that state across restarts.
class Starvation {
 public:
  /// Nothing is stored if `disk` or `persistence` is nullptr.
  Starvation(Clock& clock, Disk* disk, Shard& shard, const Persistence* persistence)
      : clock_(clock), disk_(disk), shard_(shard), persistence_(persistence) {}

  [[nodiscard]] bool holds() const { return last_us_.has_value(); }
  /// Records that a record has just found no space.
  void Record() { last_us_ = clock_.MonotonicUs(); }
  /// Ends the starvation if the replica has had all records since. See ReplicaLink::in_sync_us.
  void CatchUp(std::optional<int64_t> in_sync_us);
  /// Ends the starvation, because the shard's records have made up for it.
  void End();

  /// Resumes the previous process's starvation. Blocks.
  [[nodiscard]] Result<void> Load();
  /// Keeps the marker up to date. Call every iteration. Blocks if the marker changes.
  void Save();

 private:
  [[nodiscard]] bool has_disk() const { return disk_ != nullptr && persistence_ != nullptr; }

  Clock& clock_;
  Disk* disk_;
  Shard& shard_;
  const Persistence* persistence_;
  std::optional<int64_t> last_us_;  // of the last Record
  uint64_t ended_by_ = 0;           // the marker stays until this record is durable
  bool is_marked_ = false;
  int64_t retry_us_ = 0;  // when the marker may be changed again after a failure
};

}  // namespace cloakroom
