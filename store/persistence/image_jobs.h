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
#include "store/persistence/image_rules.h"
#include "store/persistence/kept_images.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/state_directory.h"
#include "store/shard/shard.h"
#include "store/snapshot/image_writer.h"

namespace cloakroom {

/// Takes images of a shard while it serves. A job is one image for the shard's directory, or one
/// backup, which is an image in a file of its own. There is one job at a time.
///
/// While an image is taken, the old values of changed entries wait in memory for the disk. So an
/// image begins only when the log is synced up to its record, which shows that the disk works. An
/// image that takes too much memory, or waits too long for the log, is given up.
class ImageJobs {
 public:
  struct Events {
    /// Called when Step has work.
    std::function<void()> changed;
    /// Called when an image for the directory was saved, or has failed.
    std::function<void(const ImageAttempt& attempt, const Result<ImageInfo>& result)> image_ended;
    /// Called when a job has ended. JobResult has its result.
    std::function<void()> job_done;
  };

  ImageJobs(Clock& clock, Disk& disk, Shard& shard, StateDirectory& directory, const DiskLog& log,
            const KeptImages& images, const PersistenceOptions& options, Events events);
  ~ImageJobs();
  ImageJobs(const ImageJobs&) = delete;
  ImageJobs& operator=(const ImageJobs&) = delete;

  // Jobs.

  /// Makes the next Step begin an image for the directory. Returns the job's number.
  ///   errors  kSaving   there is a job
  ///           kLoading  the shard holds no whole state
  ///           others    those of StateDirectory::BeginKeeping
  [[nodiscard]] Result<uint64_t> BeginImage() { return Begin({}, /*backup=*/false); }
  /// Makes the next Step begin a backup in a file at `path`. Returns the job's number.
  [[nodiscard]] Result<uint64_t> BeginBackup(std::string path) {
    return Begin(std::move(path), /*backup=*/true);
  }
  /// Begins an image now, or if there is a job, once that has ended. True: now.
  ///   errors  as BeginImage, without kSaving
  [[nodiscard]] Result<bool> ScheduleImage();
  /// The result of a job. No value: the job has not ended. The results of old jobs are forgotten.
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const;
  /// Gives up the job and the image that is scheduled. The job's result is `reason`.
  void DropAll(std::string_view reason);

  /// Takes a slice of the image. Called each turn.
  ///   returns  whether there is more to do now
  bool Step();
  /// Begins a scheduled image, and gives up a job that cannot continue. Called some ten times a
  /// second.
  ///   returns  whether another image could begin now
  bool Housekeep();
  /// Whether an image or backup is being taken. No other capture of the keyspace can begin then.
  [[nodiscard]] bool captures() const;

  // Images that are not jobs. They block, and need no loop.

  /// Saves an image in one call. A running job is given up for it.
  ///   errors  as BeginImage, without kSaving; those of the disk
  [[nodiscard]] Result<void> SaveNow();
  /// Begins the first image of a state that a start has loaded.
  [[nodiscard]] Result<void> BeginFirst();
  [[nodiscard]] bool takes_first() const { return first_ != nullptr; }
  /// Continues the first image for a few milliseconds. False: it is durable.
  [[nodiscard]] Result<bool> StepFirst();

  /// Notes the outcome of a backup file for the status.
  void NoteBackupFile(const std::string& path, bool good) {
    status_.last_backup = path;
    status_.last_backup_good = good;
  }
  [[nodiscard]] ImageJobStatus status() const;
  /// Memory of the image on its way to the disk.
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
  void GiveUpIfStuck(Job& job);
  void GiveUp(std::string_view reason);
  void End(const Result<ImageInfo>& result);
  void NoteResult(uint64_t job, Result<void> result);
  [[nodiscard]] ImageHeader HeaderNow() const;
  [[nodiscard]] ImageAttempt AttemptNow() const;

  Clock& clock_;
  Disk& disk_;
  Shard& shard_;
  StateDirectory& directory_;
  const DiskLog& log_;
  const KeptImages& images_;
  const PersistenceOptions& options_;
  const Events events_;

  std::unique_ptr<Job> job_;
  bool scheduled_ = false;  // an image is to follow the job
  uint64_t next_job_ = 1;
  std::deque<Ended> ended_;  // the newest last
  ImageJobStatus status_;    // of the jobs that have ended

  std::unique_ptr<ImageWriter> first_;
  ImageAttempt first_attempt_;
};

}  // namespace cloakroom
