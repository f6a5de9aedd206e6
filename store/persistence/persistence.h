#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/persistence/disk_log.h"
#include "store/persistence/disk_space.h"
#include "store/persistence/disk_watch.h"
#include "store/persistence/kept_snapshots.h"
#include "store/persistence/last_backup.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/snapshot_jobs.h"
#include "store/persistence/snapshot_rules.h"
#include "store/persistence/state_directory.h"
#include "store/persistence/state_loading.h"
#include "store/shard/shard.h"
#include "store/snapshot/snapshot_files.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

/// Persists a shard: loads its state at startup, then writes its log and takes snapshots. This
/// class only coordinates the following parts:
///
///     StateLoading     loads the state at startup
///     DiskLog          starts and stops the write-ahead log
///     DiskWatch        detects a hung or full disk
///     DiskSpace        divides a small disk between the log and the snapshots
///     SnapshotJobs     runs snapshots and backups
///     SnapshotRules    decides when a snapshot is due
///     KeptSnapshots    removes old snapshots
///     LastBackup       stores the time of the last backup
///     StateDirectory   tracks which state the data directory holds
class Persistence {
 public:
  using Options = PersistenceOptions;
  struct Events {
    /// Called when replies may be sent, commands may continue, or Step has work.
    std::function<void()> changed;
    /// Called when a requested snapshot or backup has ended.
    std::function<void()> job_done;
    /// Called when a log sync fails. Writes since the last successful sync may be lost. The process
    /// must report the error and stop.
    std::function<void(const Error& error)> failed;
  };

  Persistence(Clock& clock, Random& random, Scheduler& scheduler, Disk& disk, Shard& shard,
              Options options);
  Persistence(const Persistence&) = delete;
  Persistence& operator=(const Persistence&) = delete;

  void SetEvents(Events events) { events_ = std::move(events); }
  /// Must be called before Open if the options name a file that `make` reads.
  void SetCommandImport(CommandImport make) { import_commands_ = std::move(make); }
  /// `may_lack` returns whether a replica may still need the log up to record `sequence`.
  void SetReplicaCheck(std::function<bool(uint64_t sequence)> may_lack) {
    replica_may_lack_ = std::move(may_lack);
  }
  /// Changes the options at runtime, except for paths and startup options. A later Step starts or
  /// stops the log if necessary.
  void SetOptions(const Options& options);
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] LastBackup& last_backup() { return last_backup_; }

  /// `claim` locks the directory for this process, or fails if another process uses it. It is
  /// called before a snapshot or log is started at runtime, because a process without persistence
  /// may share its directory.
  void SetClaim(std::function<Result<void>()> claim) { directory_.SetClaim(std::move(claim)); }
  [[nodiscard]] Result<void> Claim() { return directory_.Claim(); }

  // Startup.

  /// Finds the files to load, and marks the shard as loading.
  ///   errors  see StateLoading::Open
  [[nodiscard]] Result<void> Open();
  /// Loads for a few milliseconds. An imported or rolled-back state is then saved as a snapshot,
  /// also incrementally. Returns false once loading is complete and the log is open.
  ///   errors  see StateLoading::Step; these leave the disk unchanged
  [[nodiscard]] Result<bool> Load();
  /// Runs Open and Load to completion without waiting for the clock. For tools and tests.
  [[nodiscard]] Result<void> LoadNow();
  [[nodiscard]] bool loading() const { return loading_ != nullptr; }
  /// Whether Load is only waiting for a reliable wall clock. If so, poll it instead of spinning.
  [[nodiscard]] bool waits_for_clock() const { return loading() && loading_->waits_for_clock(); }
  /// Whether loading has completed.
  [[nodiscard]] bool started() const { return started_; }
  /// Whether the operator chose the initial state: a backup, an RDB file or a point in time.
  [[nodiscard]] bool state_given() const { return state_given_; }

  // Replacing the state in a full resync.

  /// Closes the log and aborts any snapshot. From now on, a restart would begin empty. If
  /// persistence is off, neither this nor EndReplacing touches the directory, and the old files
  /// stay until something is saved there. Blocks.
  ///   keeps_old  a restart begins with the old files, until the new state is durable
  [[nodiscard]] Result<void> BeginReplacing(bool keeps_old = false);
  /// Call once the shard has the new state. Removes the old files, starts a new log and schedules a
  /// snapshot. Until that snapshot is durable, a restart would begin empty. Blocks.
  [[nodiscard]] Result<void> EndReplacing();

  /// Whether the files of the state before a full resync are still there.
  [[nodiscard]] bool has_old_state() const { return keeps_old_ || directory_.has_previous(); }
  /// Discards the state in memory, and starts loading it as at startup. Load must follow.
  ///   precondition  there is no log: see BeginReplacing
  [[nodiscard]] Result<void> Reload();

  // Rolling back records that the new primary does not have.

  /// Whether the state as of record `sequence` can be recovered from disk.
  [[nodiscard]] bool CanRewind(uint64_t sequence) const;
  /// Discards all records after `sequence`, also on disk, and starts reloading the state. Load must
  /// follow, as at startup. Blocks for a few syncs.
  ///   precondition  CanRewind(sequence), and nothing more is committed
  ///   returns       false while the log is still being flushed: call again
  ///   errors        disk errors, after which the node must get its state from elsewhere
  [[nodiscard]] Result<bool> Rewind(uint64_t sequence);

  // At runtime.

  /// Advances the running snapshot. Call every iteration. Returns whether more work is ready.
  bool Step();
  /// Checks the disk, and begins a snapshot if one is due. Called about ten times a second.
  void Housekeep();

  // Requested snapshots and backups. See SnapshotJobs.
  [[nodiscard]] Result<uint64_t> BeginSnapshot() { return jobs_.BeginSnapshot(); }
  [[nodiscard]] Result<bool> ScheduleSnapshot() { return jobs_.ScheduleSnapshot(); }
  [[nodiscard]] Result<uint64_t> BeginBackup(std::string path) {
    return jobs_.BeginBackup(std::move(path));
  }
  void RecordBackupFile(const std::string& path, bool good) { jobs_.RecordBackupFile(path, good); }
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const {
    return jobs_.JobResult(job);
  }
  /// Saves a snapshot, blocking. Used by SHUTDOWN unless the log already holds the whole state.
  [[nodiscard]] Result<void> SaveNow();
  /// Whether a snapshot or backup is being taken.
  [[nodiscard]] bool captures() const { return jobs_.captures(); }
  /// Whether `name` is reserved for snapshots, and so must not be used for a backup.
  [[nodiscard]] static bool IsOwnName(std::string_view name) {
    return ParseSnapshotName(name).has_value() || name.ends_with(kUnfinishedSuffix);
  }

  /// nullptr if there is no log on disk.
  [[nodiscard]] GroupCommit* log() { return log_.get(); }
  /// Whether there is a log that a restart would use. After a full resync, that also needs the
  /// first snapshot of the new data.
  [[nodiscard]] bool log_counts() const {
    return log_.get() != nullptr && !log_.is_loose() && !directory_.replacing();
  }
  [[nodiscard]] std::string LogDirectory() const { return directory_.log_path(); }
  /// The history id in the headers of the log and the snapshots.
  [[nodiscard]] const HistoryId& history() const { return directory_.history(); }

  /// Flushes and syncs the log, then calls `done`. Nothing may be committed after this call.
  /// Without a log, the next start keeps the sessions only if SaveNow has preceded it.
  void Stop(std::function<void(Result<void> result)> done);

  [[nodiscard]] DiskWatch& disk_watch() { return disk_watch_; }
  [[nodiscard]] PersistenceStatus status() const;
  /// For CONFIG RESETSTAT.
  void ResetCounters() { rules_.ResetCounters(); }
  /// Memory used by the log and snapshot write buffers. It is short-lived, so maxmemory does not
  /// count it. Each buffer has its own limit.
  [[nodiscard]] size_t BufferBytes() const { return log_.BufferBytes() + jobs_.BufferBytes(); }

 private:
  struct Saved {
    uint64_t change = 0;  // Shard::last_change
    RecordHeader newest;
  };

  [[nodiscard]] Result<bool> StepFirstSnapshot();
  [[nodiscard]] Result<void> EndLoading();
  bool UpdatePastMark();
  void RecordSavedStop();
  void TrimLog(uint64_t oldest_snapshot);
  void SnapshotEnded(const SnapshotAttempt& attempt, const Result<SnapshotInfo>& result);

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  Options options_;
  Events events_;
  CommandImport import_commands_;
  std::function<bool(uint64_t sequence)> replica_may_lack_;

  DiskWatch disk_watch_;
  StateDirectory directory_;
  KeptSnapshots snapshots_;
  DiskLog log_;
  DiskSpace space_;
  SnapshotRules rules_;
  SnapshotJobs jobs_;
  LastBackup last_backup_{clock_, disk_, options_};

  std::unique_ptr<StateLoading> loading_;
  LoadingStatus loaded_;  // the last status of loading_
  bool started_ = false;
  bool state_given_ = false;
  std::optional<Result<void>> log_end_;  // during Rewind: the result of flushing the log
  std::function<void(Result<void> result)> stopped_;  // a Stop that waits for `log_end_`
  bool keeps_old_ = false;  // a full resync is being received, and the old files are untouched
  bool rewinding_ = false;

  bool is_marked_past_ = false;  // see past_sessions.h
  int64_t mark_retry_us_ = 0;    // the earliest retry after a failure; 0: none has failed
  std::optional<Saved> saved_;   // by the last successful SaveNow
  bool has_stopped_ = false;
};

}  // namespace cloakroom
