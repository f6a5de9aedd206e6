#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "redis_compat/clients/server_env.h"
#include "redis_compat/config/settings.h"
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
  /// `persistence` is nullptr if the server has none. `ended` is called when a save has ended.
  DumpSaves(const ServerEnv& env, const Settings& settings, Shard& shard, Persistence* persistence,
            std::function<void()> ended);

  /// Begins a save. An image that is under way ends first.
  ///   returns  the number of the job, for JobResult
  ///   errors   kSaving  a save or a backup is under way
  ///            kInvalid dbfilename names a file that must not be replaced
  ///            those of Persistence::BeginImage
  [[nodiscard]] Result<uint64_t> Begin();
  /// Begins a save, at once or when the save or backup under way has ended. True: at once.
  [[nodiscard]] Result<bool> Schedule();
  /// Whether `job` is a number that Begin has returned. Persistence has other numbers.
  [[nodiscard]] static bool IsOwnJob(uint64_t job) { return job >= kFirstJob; }
  /// No value: the job is under way.
  [[nodiscard]] std::optional<Result<void>> JobResult(uint64_t job) const;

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
  static constexpr uint64_t kFirstJob = uint64_t{1} << 62;
  enum class Stage : uint8_t { kNone, kWaiting, kImage, kDump };

  [[nodiscard]] std::string Path() const;
  [[nodiscard]] Result<void> CheckName() const;
  [[nodiscard]] bool Renews() const;
  [[nodiscard]] Result<void> BeginImage();
  void BeginDump();
  bool StepDump();
  void End(Result<void> result);

  ServerEnv env_;
  const Settings& settings_;
  Shard& shard_;
  Persistence* const persistence_;
  const std::function<void()> ended_;

  Stage stage_ = Stage::kNone;
  uint64_t job_ = kFirstJob;  // the newest that has begun
  uint64_t image_job_ = 0;    // in kImage
  bool scheduled_ = false;    // another save follows
  int64_t began_us_ = 0;
  std::unique_ptr<DumpSaver> saver_;  // in kDump
  std::unique_ptr<DumpJob> dump_;     // in kDump

  Result<void> result_;       // of the newest job that has ended
  bool dump_failed_ = false;  // the file is older than the newest image
  TimeMs image_ms_ = 0;       // when the newest image was saved
  TimeMs saved_ms_ = 0;       // what LASTSAVE says
  TimeMs took_ms_ = -1;       // of the newest save; -1: an image has followed, or there was none
};

}  // namespace cloakroom
