#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/shard/shard.h"
#include "store/snapshot/snapshot_loader.h"

namespace cloakroom {

/// One attempt to save a snapshot in the data directory.
struct SnapshotAttempt {
  std::string path;      // empty: requested, but no file was started
  uint64_t changes = 0;  // Shard::changes when it began
  int64_t began_us = 0;
  bool given_up = false;  // aborted by the server, not by a disk error
};

[[nodiscard]] inline bool LacksSpace(const Result<SnapshotInfo>& result) {
  return !result && result.error().code == Code::kNoSpace;
}

/// The pause before a save is retried after `failures` in a row. It doubles up to a few minutes.
[[nodiscard]] int64_t SaveBackoffUs(uint64_t failures);

/// Tracks the outcome of the last snapshot. Decides when the next one is due, and whether the shard
/// must refuse writes because snapshots are failing.
class SnapshotRules {
 public:
  SnapshotRules(Clock& clock, Shard& shard, const PersistenceOptions& options);

  /// Records and logs the outcome of a snapshot.
  void RecordEnd(const SnapshotAttempt& attempt, const Result<SnapshotInfo>& result);
  /// Records the size of the newest snapshot found at startup.
  void RecordFound(uint64_t snapshot_bytes) { status_.snapshot_bytes = snapshot_bytes; }
  /// Updates whether the shard refuses writes. Call when the options change.
  void ApplyToWrites();
  /// Ends the backoff after a failed snapshot, because the cause may be gone.
  void RetrySoon() { retry_us_ = 0; }
  /// Whether the last snapshot has failed for lack of space.
  [[nodiscard]] bool lacks_space() const { return lacks_space_; }

  /// Whether a snapshot should start now. Always false for a few seconds after a failure.
  /// `is_needed` requests one even if no save rule applies.
  [[nodiscard]] bool IsDue(bool is_needed) const;
  /// How many changes were made since the last snapshot began.
  [[nodiscard]] uint64_t ChangesSince() const { return shard_.changes() - changes_; }
  /// The size of the newest snapshot.
  [[nodiscard]] uint64_t snapshot_bytes() const { return status_.snapshot_bytes; }

  [[nodiscard]] SavedSnapshotStatus status() const;
  /// For CONFIG RESETSTAT.
  void ResetCounters();

 private:
  [[nodiscard]] bool LogLacksBase() const;
  [[nodiscard]] bool RefusesWrites() const;

  Clock& clock_;
  Shard& shard_;
  const PersistenceOptions& options_;
  SavedSnapshotStatus status_;  // without changes_since_save
  uint64_t changes_ = 0;        // Shard::changes when the last good snapshot began
  int64_t saved_us_ = 0;        // start of the last good snapshot, or of the process
  int64_t not_before_us_ = 0;   // earliest retry after a failure
  int64_t retry_us_ = 0;        // when a failed snapshot is retried even if no rule asks for one
  bool lacks_space_ = false;
  bool gave_up_ = false;  // the last snapshot was aborted while writes were accepted
};

}  // namespace cloakroom
