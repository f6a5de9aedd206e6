#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/persistence/clock_file.h"
#include "store/persistence/persistence_options.h"
#include "store/shard/shard.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// The directory on disk in which a shard keeps its images, its log and its clock. This class knows
/// whose state the files in it are.
///
/// A full sync gives the shard another state. Then the old files must go, and no start may load
/// them: their numbers may be higher than the new ones. So a marker in the directory says that it
/// holds no whole state. The marker stands from before the first old file is removed until the
/// first image of the new state is safe. Meanwhile no record counts as durable: see
/// Shard::set_disk_incomplete.
class StateDirectory {
 public:
  StateDirectory(Clock& clock, Random& random, Disk& disk, Shard& shard,
                 const PersistenceOptions& options);

  [[nodiscard]] const std::string& path() const { return options_.directory; }
  [[nodiscard]] std::string log_path() const { return path() + "/" + options_.log_name; }
  /// The history that the headers of the images and the log name, so that they know each other.
  [[nodiscard]] const HistoryId& history() const { return history_; }
  void set_history(const HistoryId& history) { history_ = history; }

  /// `claim` takes the directory for this process alone, or fails if another process uses it.
  void SetClaim(std::function<Result<void>()> claim) { claim_ = std::move(claim); }
  [[nodiscard]] Result<void> Claim() { return claim_ ? claim_() : Result<void>(); }
  /// Claims the directory, and removes what it holds of another state. Called before an image or a
  /// log is begun. Blocks.
  [[nodiscard]] Result<void> BeginKeeping();

  // Replacing the state. All of these block.

  /// Called at a start. If a full sync did not come to its end, removes what is left of the states
  /// before and after it.
  [[nodiscard]] Result<void> FinishReplacing();
  /// Sets the marker. After an error the old state stays in use.
  [[nodiscard]] Result<void> BeginReplacing();
  /// Called when the shard has its new state, which begins a new history. Removes the old files if
  /// the marker is set. Otherwise they stay until BeginKeeping, because other processes may use
  /// them.
  [[nodiscard]] Result<void> Replace();
  /// Removes the marker, because an image of the new state is durable. False: the disk has failed.
  /// Call this again after the next image.
  [[nodiscard]] bool EndReplacing();
  /// Whether the marker is set.
  [[nodiscard]] bool replacing() const { return replacing_; }

  // Files.

  /// Writes the shard's clock. Blocks.
  [[nodiscard]] Result<void> SaveClock();
  /// Writes the shard's clock when it has changed, if the shard keeps anything here. Called each
  /// turn.
  void SaveClockIfChanged();
  /// Creates the empty file `name`, durably. Blocks.
  [[nodiscard]] Result<void> CreateMarker(const std::string& name);
  /// Removes the file `name`, durably. Blocks.
  [[nodiscard]] Result<void> RemoveMarker(const std::string& name);
  /// Removes the segments of the log whose first record is at least `from` and less than `before`.
  /// Blocks.
  [[nodiscard]] Result<void> RemoveSegments(uint64_t from, uint64_t before);

 private:
  [[nodiscard]] bool DropMarker();
  [[nodiscard]] Result<void> RemoveAll();

  Disk& disk_;
  Random& random_;
  Shard& shard_;
  const PersistenceOptions& options_;
  std::function<Result<void>()> claim_;
  HistoryId history_{};
  ClockFile clock_file_;
  bool keeps_clock_ = false;
  bool replacing_ = false;
  bool foreign_ = false;  // the files are of another state, and were left there
};

/// Whether a full sync has replaced the state in `directory`, or had begun to. Then the files that
/// a Redis has left there are out of date, even if there are no others.
[[nodiscard]] Result<bool> WasReplaced(Disk& disk, const std::string& directory);
/// Whether a full sync has begun in `directory` and not ended. Then its files are no whole state.
[[nodiscard]] Result<bool> IsHalfReplaced(Disk& disk, const std::string& directory);

}  // namespace cloakroom
