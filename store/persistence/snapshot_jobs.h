#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/persistence/disk_log.h"
#include "store/persistence/disk_space.h"
#include "store/persistence/kept_snapshots.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/snapshot_rules.h"
#include "store/persistence/state_directory.h"
#include "store/shard/shard.h"
#include "store/snapshot/snapshot_writer.h"

namespace cloakroom {

/// Takes snapshots of a running shard, one job at a time. A job writes either a snapshot in the
/// data directory or a backup, which is a snapshot in a separate file.
///
/// During a job, the old values of modified entries are buffered until they are written. A job
/// therefore starts only once the log is synced up to its record, which shows that the disk works.
/// A job that uses too much memory, or waits too long for the log, is aborted. A snapshot that runs
/// out of space starts again if an older one can make room.
class SnapshotJobs {
 public:
  struct Events {
    /// Called when Step has work.
    std::function<void()> changed;
    /// Called when a snapshot for the directory was saved, or has failed.
    std::function<void(const SnapshotAttempt& attempt, const Result<SnapshotInfo>& result)>
        snapshot_ended;
    /// Called when a job has ended. JobResult has its result.
    std::function<void()> job_done;
  };

  SnapshotJobs(Clock& clock, Disk& disk, Shard& shard, StateDirectory& directory, DiskLog& log,
               const KeptSnapshots& snapshots, DiskSpace& space, const PersistenceOptions& options,
               Events events);
  ~SnapshotJobs();
  SnapshotJobs(const SnapshotJobs&) = delete;
  SnapshotJobs& operator=(const SnapshotJobs&) = delete;

  // Jobs.

  /// Queues a snapshot in the data directory for the next Step. Returns the job's number.
  ///   errors  kSaving   a job is already running
  ///           kLoading  the shard's state is incomplete
  ///           others    see StateDirectory::BeginKeeping
  [[nodiscard]] Result<uint64_t> BeginSnapshot() { return Begin({}, /*backup=*/false); }
  /// Like BeginSnapshot, but writes a backup to `path`.
  [[nodiscard]] Result<uint64_t> BeginBackup(std::string path) {
    return Begin(std::move(path), /*backup=*/true);
  }
  /// Starts a snapshot now and returns true, or schedules it after the running job.
  ///   errors  as for BeginSnapshot, except kSaving
  [[nodiscard]] Result<bool> ScheduleSnapshot();
  /// A job's result, or no value while it is running. Only recent results are kept.
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const;
  /// Aborts the running job, which fails with `reason`, and any scheduled snapshot.
  void DropAll(std::string_view reason);

  /// Advances the running job. Call every iteration. Returns whether more work is ready.
  bool Step();
  /// Starts a scheduled snapshot and aborts a stuck job. Call about ten times a second. Returns
  /// whether another snapshot could start now.
  bool Housekeep();
  /// Whether a job is capturing the keyspace, which excludes any other capture.
  [[nodiscard]] bool captures() const;

  // Blocking snapshots, which are not jobs and need no event loop.

  /// Saves a snapshot in one call. Aborts any running job.
  ///   errors  as for BeginSnapshot, except kSaving; disk errors
  [[nodiscard]] Result<void> SaveNow();
  /// Starts the first snapshot of a state loaded at startup.
  [[nodiscard]] Result<void> BeginFirst();
  [[nodiscard]] bool takes_first() const { return first_ != nullptr; }
  /// Continues the first snapshot for a few milliseconds. Returns false once it is durable.
  [[nodiscard]] Result<bool> StepFirst();

  /// Records the outcome of a backup for status().
  void RecordBackupFile(const std::string& path, bool good) {
    status_.last_backup = path;
    status_.last_backup_good = good;
    status_.last_backup_ended_ms = clock_.WallMs();
  }
  [[nodiscard]] SnapshotJobStatus status() const;
  /// Memory used by snapshot data waiting to be written.
  [[nodiscard]] size_t BufferBytes() const;

 private:
  struct Job;
  struct Ended {
    uint64_t id = 0;
    Result<void> result;
  };

  [[nodiscard]] bool HasState() const;
  [[nodiscard]] Result<uint64_t> Begin(std::string path, bool backup);
  void SyncBackupDirectory();
  void BeginScheduled();
  [[nodiscard]] bool MayCapture(Job& job);
  void BeginCapture(Job& job);
  void OnSaved(const Result<SnapshotInfo>& result);
  void GiveUpIfStuck(Job& job);
  void GiveUp(std::string_view reason);
  void End(const Result<SnapshotInfo>& result);
  void RecordResult(uint64_t job, Result<void> result);
  [[nodiscard]] SnapshotAttempt AttemptNow() const;

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  StateDirectory& directory_;
  DiskLog& log_;
  const KeptSnapshots& snapshots_;
  DiskSpace& space_;
  const PersistenceOptions& options_;
  const Events events_;

  std::unique_ptr<Job> job_;
  bool scheduled_ = false;  // a snapshot follows the running job
  uint64_t next_job_ = 1;
  std::deque<Ended> ended_;   // the newest last
  SnapshotJobStatus status_;  // of the jobs that have ended

  std::unique_ptr<SnapshotWriter> first_;
  SnapshotAttempt first_attempt_;
};

}  // namespace cloakroom
