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
#include "store/persistence/disk_watch.h"
#include "store/persistence/image_jobs.h"
#include "store/persistence/image_rules.h"
#include "store/persistence/kept_images.h"
#include "store/persistence/last_backup.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/state_directory.h"
#include "store/persistence/state_loading.h"
#include "store/shard/shard.h"
#include "store/snapshot/image_files.h"
#include "store/wal/group_commit.h"

namespace cloakroom {

/// Keeps a shard on disk: loads its state at the start, then writes its log and takes its images.
///
/// This class only ties together the parts that do the work. Each has a header of its own:
///
///     StateLoading     what a start loads
///     DiskLog          the log
///     DiskWatch        whether the disk is hung or full
///     ImageJobs        images and backups that are being taken
///     ImageRules       when an image is due
///     KeptImages       the images that are there
///     LastBackup       when the last backup was taken
///     StateDirectory   whose state the directory holds
class Persistence {
 public:
  using Options = PersistenceOptions;
  struct Events {
    /// Called when replies may leave, commands may continue, or Step has work.
    std::function<void()> changed;
    /// Called when an image or backup that was asked for has ended.
    std::function<void()> job_done;
    /// Called when a sync of the log has failed. What was written since the last good sync may be
    /// lost. The process must report this and stop.
    std::function<void(const Error& error)> failed;
  };

  Persistence(Clock& clock, Random& random, Scheduler& scheduler, Disk& disk, Shard& shard,
              Options options);
  Persistence(const Persistence&) = delete;
  Persistence& operator=(const Persistence&) = delete;

  void SetEvents(Events events) { events_ = std::move(events); }
  /// Must be called before Open if the options name a file that `make` reads.
  void SetCommandImport(CommandImport make) { import_commands_ = std::move(make); }
  /// Changes the options while the shard serves, except for names and for options of the start. If
  /// a log must begin or end, one of the next Steps does it.
  void SetOptions(const Options& options);
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] LastBackup& last_backup() { return last_backup_; }

  /// `claim` takes the directory for this process alone, or fails if another process uses it. It is
  /// called before an image or a log is begun while the shard serves, because a process that keeps
  /// nothing may share its directory.
  void SetClaim(std::function<Result<void>()> claim) { directory_.SetClaim(std::move(claim)); }
  [[nodiscard]] Result<void> Claim() { return directory_.Claim(); }

  // The start.

  /// Finds what there is to load. From now on the shard is loading.
  ///   errors  those of StateLoading::Open
  [[nodiscard]] Result<void> Open();
  /// Loads for a few milliseconds. A state from elsewhere, or from an earlier point in time, is
  /// then saved as an image, in slices too. False: everything is loaded, and the log continues.
  ///   errors  those of StateLoading::Step; then nothing on disk was changed
  [[nodiscard]] Result<bool> Load();
  /// Calls Open and then Load to its end, for tools and tests. Does not wait for the clock.
  [[nodiscard]] Result<void> LoadNow();
  [[nodiscard]] bool loading() const { return loading_ != nullptr; }
  /// Whether Load only waits until the wall clock can be trusted. The caller then calls Load now
  /// and then, not at once.
  [[nodiscard]] bool waits_for_clock() const { return loading() && loading_->waits_for_clock(); }
  /// Whether all is loaded.
  [[nodiscard]] bool started() const { return started_; }
  /// Whether a person chose the state for this start: a backup, a dump, or an earlier point in
  /// time.
  [[nodiscard]] bool state_given() const { return state_given_; }

  // A full sync replaces the state.

  /// Closes the log, and gives up an image that is being taken. From now on, a start would begin
  /// with an empty state. Blocks. If the options keep nothing on disk, neither this nor
  /// EndReplacing changes the directory. Then the old files stay until something is saved there.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> BeginReplacing();
  /// Called when the shard has the new state. Removes the files of the old one, begins a new log
  /// and schedules an image. Until that image is durable, a start would begin with an empty state.
  /// Blocks.
  [[nodiscard]] Result<void> EndReplacing();

  // Going back, because the newest records are not those of the new primary.

  /// Whether the files on disk lead up to record `sequence`.
  [[nodiscard]] bool CanRewind(uint64_t sequence) const;
  /// Gives up all records after `sequence`, on disk too, and begins to load the state as of then.
  /// Load must follow, as at a start. Blocks for some syncs.
  ///   precondition  CanRewind(sequence), and nothing is committed any more
  ///   returns       false: the log is being written to its end, so call this again
  ///   errors        those of the disk. Then the node must get its state from elsewhere
  [[nodiscard]] Result<bool> Rewind(uint64_t sequence);

  // While the shard serves.

  /// Takes a slice of the image that is being taken. Called each turn.
  ///   returns  whether there is more to do now
  bool Step();
  /// Checks the disk, and begins an image if one is due. Called some ten times a second.
  void Housekeep();

  // Images and backups that are asked for: see ImageJobs.
  [[nodiscard]] Result<uint64_t> BeginImage() { return jobs_.BeginImage(); }
  [[nodiscard]] Result<bool> ScheduleImage() { return jobs_.ScheduleImage(); }
  [[nodiscard]] Result<uint64_t> BeginBackup(std::string path) {
    return jobs_.BeginBackup(std::move(path));
  }
  void NoteBackupFile(const std::string& path, bool good) { jobs_.NoteBackupFile(path, good); }
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const {
    return jobs_.JobResult(job);
  }
  /// Saves an image in one call, and blocks meanwhile. SHUTDOWN does this if no log on disk holds
  /// the whole state.
  [[nodiscard]] Result<void> SaveNow() { return jobs_.SaveNow(); }
  /// Whether an image or backup is being taken.
  [[nodiscard]] bool captures() const { return jobs_.captures(); }
  /// Whether `name` could be that of an image. No backup may have such a name.
  [[nodiscard]] static bool IsOwnName(std::string_view name) {
    return ParseImageName(name).has_value() || name.ends_with(kUnfinishedSuffix);
  }

  /// What writes the log on disk, or nullptr if there is none.
  [[nodiscard]] GroupCommit* log() { return log_.get(); }
  /// Whether there is a log that the next start would use.
  [[nodiscard]] bool log_counts() const { return log_.get() != nullptr && !log_.is_loose(); }
  [[nodiscard]] std::string LogDirectory() const { return directory_.log_path(); }
  /// The history that the headers of the log and the images name.
  [[nodiscard]] const HistoryId& history() const { return directory_.history(); }

  /// Writes and syncs the log to its end, then calls `done`. Nothing may be committed any more.
  void Stop(std::function<void(Result<void> result)> done) { log_.Stop(std::move(done)); }

  [[nodiscard]] DiskWatch& disk_watch() { return disk_watch_; }
  [[nodiscard]] PersistenceStatus status() const;
  /// CONFIG RESETSTAT: images are counted from 0 again.
  void ResetCounters() { rules_.ResetCounters(); }
  /// Memory of records and of an image that wait for the disk. It is short-lived, so maxmemory does
  /// not count it. Each of the two has its own limit.
  [[nodiscard]] size_t BufferBytes() const { return log_.BufferBytes() + jobs_.BufferBytes(); }

 private:
  [[nodiscard]] Result<void> EndLoading();
  void ImageEnded(const ImageAttempt& attempt, const Result<ImageInfo>& result);

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  Options options_;
  Events events_;
  CommandImport import_commands_;

  DiskWatch disk_watch_;
  StateDirectory directory_;
  KeptImages images_;
  DiskLog log_;
  ImageRules rules_;
  ImageJobs jobs_;
  LastBackup last_backup_{clock_, disk_, options_};

  std::unique_ptr<StateLoading> loading_;
  LoadingStatus loaded_;  // the last status of loading_
  bool started_ = false;
  bool state_given_ = false;
  std::optional<Result<void>> log_end_;  // while rewinding: how the end of the log was written
  bool rewinding_ = false;
};

}  // namespace cloakroom
