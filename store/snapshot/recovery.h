#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/op/wall_offsets.h"
#include "store/snapshot/recover_until.h"
#include "store/snapshot/snapshot_files.h"
#include "store/snapshot/snapshot_loader.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {

/// The result of recovery, including where the log continues.
struct Recovered {
  RecordHeader newest;               // sequence 0: there was no state
  std::optional<HistoryId> history;  // no value if there was no state
  WalEnd log;
  std::string snapshot;       // the path of the loaded snapshot; empty: there was none
  uint64_t entries = 0;       // loaded from the snapshot
  uint64_t expired = 0;       // how many of `entries` had expired by `now`
  uint64_t records = 0;       // replayed after the snapshot
  uint64_t log_bytes = 0;     // size of the replayed records
  bool went_back = false;     // records or snapshots after `until` were discarded
  bool log_is_short = false;  // the log ends before the snapshot and cannot be continued
};

/// Recovers a data directory: loads the newest valid snapshot and replays the log after it. Works
/// in blocking steps, between which the loop can answer clients.
///
/// A damaged snapshot is logged, skipped in favor of the previous one, and renamed by Finish. An
/// unreadable snapshot is skipped too if the log covers it, but keeps its name because a later
/// startup may be able to read it. If the log is damaged or does not reach back to the snapshot,
/// recovery fails without changing anything.
class Recovery {
 public:
  struct Options {
    std::string directory;  // contains the snapshots
    std::string backup;     // the snapshot to load; empty: the newest in `directory`
    std::string log_directory;
    RecoverUntil until;      // in wall-clock time
    WallOffsets offsets{};   // wall-clock offsets; empty: from the newest snapshot
    bool read_only = false;  // changes nothing on disk; Finish is not called
    TimeMs now = 0;          // for Recovered::expired
  };
  /// The destination of the recovered state.
  struct Target {
    Keyspace& keys;
    /// Called after a snapshot was loaded. `newest` is the last record in it.
    FunctionRef<void(const RecordHeader& newest)> loaded;
    /// Applies the next record.
    FunctionRef<void(const RecordHeader& header, std::string_view ops)> replay;
  };

  Recovery(Disk& disk, Options options);

  /// Finds the snapshots and the log. Removes unfinished snapshots.
  ///   errors  kDamaged      no snapshot can be read
  ///           kOutOfRange   `until` is before the oldest snapshot and log
  ///           kUnavailable  a newer build has written something
  ///           kIo           a read failed
  [[nodiscard]] Result<void> Open();

  /// Loads about `bytes` more of the snapshot or log. Returns false when done; then call Finish.
  ///   errors  see Open, WalRecovery and SnapshotLoader
  [[nodiscard]] Result<bool> Step(uint64_t bytes, const Target& target);

  /// Whether Finish will discard records or snapshots after `until`.
  [[nodiscard]] bool goes_back() const { return result_.went_back || !later_.empty(); }
  /// Whether a skipped snapshot had changes that the log does not have. Call after the last Step.
  [[nodiscard]] bool lacks_changes() const;
  /// The history of the recovered state, if there is one. Call after the last Step.
  [[nodiscard]] std::optional<HistoryId> history() const;
  /// The first record of the log's newest segment, or 0 if it has none. Call after the last Step.
  [[nodiscard]] uint64_t NewestSegment() const;
  [[nodiscard]] bool is_torn() const { return log_->reader().torn().has_value(); }

  /// Prepares the log for new records (see WalRecovery::Finish). Renames damaged snapshots and
  /// those after `until`.
  [[nodiscard]] Result<Recovered> Finish();

  /// The wall-clock offsets from Options, or else from the first snapshot opened.
  [[nodiscard]] const WallOffsets& offsets() const { return options_.offsets; }
  /// The clock skew in the snapshot that supplied offsets(), or 0 if Options supplied them.
  [[nodiscard]] TimeMs clock_skew_ms() const { return clock_skew_ms_; }

  /// The newest record recovered so far.
  [[nodiscard]] const RecordHeader& newest() const { return result_.newest; }

  /// Progress. The total is approximate.
  [[nodiscard]] uint64_t read_bytes() const;
  [[nodiscard]] uint64_t size_bytes() const;

 private:
  void SetOffsets(WallOffsets offsets);
  [[nodiscard]] Result<void> OpenSnapshot();
  [[nodiscard]] Result<void> OpenLog();
  [[nodiscard]] Result<bool> StepSnapshot(uint64_t bytes, const Target& target);
  [[nodiscard]] Result<bool> StepLog(uint64_t bytes, const Target& target);
  [[nodiscard]] Result<void> CheckHistory();
  [[nodiscard]] bool Keeps(const RecordHeader& header) const;
  [[nodiscard]] TimeMs WallOf(const RecordHeader& header) const {
    return header.time_ms + options_.offsets.At(header.time_ms);
  }
  [[nodiscard]] Result<void> SkipSnapshot(const SnapshotFile& file, const Error& error);
  [[nodiscard]] Result<void> CheckEnd();
  [[nodiscard]] Result<void> SetSnapshotsAside();

  Disk* disk_;
  Options options_;
  TimeMs clock_skew_ms_ = 0;
  TimeMs last_ms_ = kDeadlineMax;        // no record with a later time is kept
  std::vector<SnapshotFile> snapshots_;  // candidates for loading, newest first
  std::vector<SnapshotFile> later_;      // snapshots after `until`
  std::vector<std::string> damaged_;     // paths of damaged snapshots
  std::vector<SnapshotFile> unread_;     // snapshots that could not be read
  std::optional<SnapshotLoader> snapshot_;
  SnapshotFile snapshot_file_;
  uint64_t snapshot_read_bytes_ = 0;
  uint64_t snapshot_size_bytes_ = 0;
  std::optional<WalRecovery> log_;
  std::optional<Error> damage_;  // the error of the newest snapshot that was skipped
  std::optional<HistoryId> snapshot_history_;
  std::optional<HistoryId> first_history_;  // of the first record that was replayed
  Recovered result_;
};

/// Whether `directory` holds no snapshot, and `log_directory` no log.
[[nodiscard]] Result<bool> HasNoState(Disk& disk, const std::string& directory,
                                      const std::string& log_directory);

}  // namespace cloakroom
