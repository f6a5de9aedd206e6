#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/persistence/clock_file.h"
#include "store/persistence/newest_state.h"
#include "store/persistence/persistence_options.h"
#include "store/shard/shard.h"
#include "store/snapshot/snapshot_format.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// A shard's data directory, with its snapshots, log and clock file. Tracks whether those files
/// belong to the shard's current state.
///
/// After a full resync, a restart must not load the old files, whose sequence numbers may be higher
/// than the new ones. A marker file therefore flags the directory as incomplete, from before the
/// first old file is removed until the first new snapshot is durable. Meanwhile no record counts as
/// durable (see Durability::set_disk_incomplete).
///
/// The old files may instead be set aside until then, under names that end in ".before-resync". A
/// second marker is set while they are being renamed in either direction.
class StateDirectory {
 public:
  StateDirectory(Clock& clock, Random& random, Disk& disk, Shard& shard,
                 const PersistenceOptions& options);

  [[nodiscard]] const std::string& path() const { return options_.directory; }
  [[nodiscard]] std::string log_path() const { return path() + "/" + options_.log_name; }
  /// The history id in the snapshot and log headers, which shows that the files belong together.
  [[nodiscard]] const HistoryId& history() const { return history_; }
  void set_history(const HistoryId& history) { history_ = history; }
  /// Takes a new history id, because the state no longer follows from the earlier files.
  void BeginHistory() { random_.Fill(history_.data(), history_.size()); }
  /// The header for a snapshot of the shard's present state.
  [[nodiscard]] SnapshotHeader HeaderNow() const;

  /// `claim` locks the directory for this process, or fails if another process uses it.
  void SetClaim(std::function<Result<void>()> claim) { claim_ = std::move(claim); }
  [[nodiscard]] Result<void> Claim() { return claim_ ? claim_() : Result<void>(); }
  /// Locks the directory and removes the files of any other state. Call before starting a snapshot
  /// or a log. Blocks.
  [[nodiscard]] Result<void> BeginKeeping();
  /// Whether this process has begun to persist the shard here.
  [[nodiscard]] bool is_kept() const { return keeps_clock_; }

  // Replacing the state. All of these block.

  /// Call at startup. After an interrupted full resync, removes the files of the new state, and
  /// those of the old one unless they were set aside.
  [[nodiscard]] Result<void> FinishReplacing();
  /// Sets the marker. After an error the old state stays in use.
  [[nodiscard]] Result<void> BeginReplacing();
  /// Like BeginReplacing, but first sets the old files aside. It can be repeated after an error.
  [[nodiscard]] Result<void> SetAside();
  /// Removes the files that were set aside, if any.
  void DropPrevious();
  [[nodiscard]] bool has_previous() const { return has_previous_; }
  /// Call once the shard has its new state, which starts a new history. Removes the old files if
  /// the marker is set. Otherwise they stay until BeginKeeping, as other processes may use them.
  [[nodiscard]] Result<void> Replace();
  /// Removes the marker once a snapshot of the new state is durable. Returns false on a disk error;
  /// call again after the next snapshot.
  [[nodiscard]] bool EndReplacing();
  /// Whether the marker is set.
  [[nodiscard]] bool replacing() const { return replacing_; }

  // Files.

  /// Writes the shard's clock. Blocks.
  [[nodiscard]] Result<void> SaveClock();
  /// Writes the clock file if it has changed and the shard is persisted here. Call every iteration.
  void SaveClockIfChanged();
  [[nodiscard]] NewestState& newest_state() { return newest_state_; }
  /// Removes the log segments whose first record is in [from, before). Blocks.
  [[nodiscard]] Result<void> RemoveSegments(uint64_t from, uint64_t before);

 private:
  [[nodiscard]] Result<void> RemoveAll();
  [[nodiscard]] Result<std::vector<std::string>> PathsOf(bool (*matches)(std::string_view name));
  [[nodiscard]] Result<void> SyncDirectories();

  Disk& disk_;
  Random& random_;
  Shard& shard_;
  const PersistenceOptions& options_;
  std::function<Result<void>()> claim_;
  HistoryId history_{};
  ClockFile clock_file_;
  NewestState newest_state_;
  bool keeps_clock_ = false;
  bool replacing_ = false;
  bool has_previous_ = false;
  bool foreign_ = false;  // the files belong to a previous state
};

/// Whether a full resync has ever started in `directory`. If so, any files left there by Redis are
/// stale, even if there are no others.
[[nodiscard]] Result<bool> WasReplaced(Disk& disk, const std::string& directory);
/// Whether `directory` holds an unfinished full resync, and thus no complete state.
[[nodiscard]] Result<bool> IsHalfReplaced(Disk& disk, const std::string& directory);

}  // namespace cloakroom
