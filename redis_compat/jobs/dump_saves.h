#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "redis_compat/command/job_table.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/waiters.h"
#include "store/base/result.h"
#include "store/persistence/dump_job.h"
#include "store/persistence/persistence.h"
#include "store/rdb/dump_file.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// How the server writes dump files, for a file or for a client.
[[nodiscard]] DumpJob::Options DumpOptions(const Settings& settings);

/// SAVE and BGSAVE: has Persistence save an image, and then writes the dump file that dbfilename
/// names. Scripts copy that file as soon as LASTSAVE or INFO says that a save has ended. So for
/// them a save ends only when the file is whole.
///
/// Where the rules of `save` would have Redis renew its dump file, each image renews this one, once
/// it is the server's own.
class DumpSaves {
 public:
  /// `persistence` is nullptr if the server has none.
  DumpSaves(const ServerEnv& env, const Settings& settings, Shard& shard, Persistence* persistence,
            JobTable& jobs, Waiters& waiters);

  /// Begins a save. An image that is under way ends first.
  ///   errors   kSaving  a save or a backup is under way
  ///            kInvalid dbfilename names a file that must not be replaced
  ///            those of Persistence::BeginImage
  [[nodiscard]] Result<JobId> Begin();
  /// Begins a save, at once or when the save or backup under way has ended. True: at once.
  [[nodiscard]] Result<bool> Schedule();

  /// Called when any job of Persistence has ended.
  void JobEnded();
  /// Called when Persistence may have saved an image that was no job.
  void NoteImages();
  /// Whether no save is under way or scheduled.
  [[nodiscard]] bool idle() const { return stage_ == Stage::kNone && !scheduled_; }
  /// Begins what waits, or takes a slice of the dump file. Returns whether there is more to do now.
  bool Step();

  /// Makes the status of images that of whole saves.
  void Describe(PersistenceStatus& status) const;
  [[nodiscard]] size_t BufferBytes() const { return dump_ == nullptr ? 0 : dump_->MemoryBytes(); }

 private:
  enum class Stage : uint8_t { kNone, kWaiting, kImage, kDump };

  [[nodiscard]] std::string Path() const;
  [[nodiscard]] Result<void> CheckName() const;
  [[nodiscard]] bool Renews() const;
  [[nodiscard]] Result<void> BeginImage();
  void BeginDump();
  bool StepDump();
  void End(const Result<void>& result);

  ServerEnv env_;
  const Settings& settings_;
  Shard& shard_;
  Persistence* const persistence_;
  JobTable& jobs_;
  Waiters& waiters_;

  Stage stage_ = Stage::kNone;
  JobId job_ = kNoJob;      // of the save under way, unless that only renews the file
  uint64_t image_job_ = 0;  // in kImage
  bool scheduled_ = false;  // another save follows
  int64_t began_us_ = 0;
  std::unique_ptr<DumpSaver> saver_;  // in kDump
  std::unique_ptr<DumpJob> dump_;     // in kDump

  bool dump_failed_ = false;  // the file is older than the newest image
  TimeMs image_ms_ = 0;       // when the newest image was saved
  TimeMs saved_ms_ = 0;       // what LASTSAVE says
  TimeMs took_ms_ = -1;       // of the newest save; -1: an image has followed, or there was none
};

}  // namespace cloakroom
