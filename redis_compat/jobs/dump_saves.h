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

/// The options for writing a dump, whether to a file or to a client.
[[nodiscard]] DumpJob::Options DumpOptions(const Settings& settings);

/// SAVE and BGSAVE: saves a snapshot through Persistence, and then writes the dump file
/// `dbfilename`. A save is reported as finished only when that file is complete, because scripts
/// copy it as soon as LASTSAVE or INFO says so.
///
/// If `save` rules are set, automatic snapshots also refresh the dump file, as in Redis, provided
/// that this server wrote it.
class DumpSaves {
 public:
  /// `persistence` is nullptr if the server has none.
  DumpSaves(const ServerEnv& env, const Settings& settings, Shard& shard, Persistence* persistence,
            JobTable& jobs, Waiters& waiters);

  /// Starts a save, after any running snapshot has finished.
  ///   errors   kSaving  a save or a backup is running
  ///            kInvalid dbfilename names a file that must not be replaced
  ///            those of Persistence::BeginSnapshot
  [[nodiscard]] Result<JobId> Begin();
  /// Starts a save now (returns true), or after the running save or backup.
  [[nodiscard]] Result<bool> Schedule();

  /// Called when any job of Persistence has ended.
  void JobEnded();
  /// Called when Persistence may have saved a snapshot outside a job.
  void RecordSnapshots();
  /// Whether no save is running or scheduled.
  [[nodiscard]] bool idle() const { return stage_ == Stage::kNone && !scheduled_ && !IsRetryDue(); }
  /// Starts a waiting save, or writes a slice of the dump file. Returns whether more work is ready.
  bool Step();

  /// Adjusts the snapshot figures in `status` to cover whole saves, including the dump file.
  void Describe(PersistenceStatus& status) const;
  [[nodiscard]] size_t BufferBytes() const { return dump_ == nullptr ? 0 : dump_->MemoryBytes(); }

 private:
  enum class Stage : uint8_t { kNone, kWaiting, kSnapshot, kDump };

  [[nodiscard]] std::string Path() const;
  [[nodiscard]] Result<void> CheckName() const;
  [[nodiscard]] bool Renews() const;
  [[nodiscard]] bool dump_failed() const { return dump_failures_ > 0; }
  [[nodiscard]] bool IsRetryDue() const;
  [[nodiscard]] Result<void> BeginSnapshot();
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
  JobId job_ = kNoJob;         // kNoJob if the save only refreshes the dump file
  uint64_t snapshot_job_ = 0;  // in kSnapshot
  bool scheduled_ = false;     // another save follows
  int64_t began_us_ = 0;
  std::unique_ptr<DumpSaver> saver_;  // in kDump
  std::unique_ptr<DumpJob> dump_;     // in kDump

  uint64_t dump_failures_ = 0;  // RDB files that failed in a row
  int64_t retry_us_ = 0;        // when a failed RDB file is written again
  TimeMs snapshot_ms_ = 0;      // when the newest snapshot was saved
  TimeMs saved_ms_ = 0;         // the value of LASTSAVE
  TimeMs took_ms_ = -1;         // of the newest save; -1: none, or a snapshot has followed it
};

}  // namespace cloakroom
