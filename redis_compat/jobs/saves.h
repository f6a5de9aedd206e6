#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "redis_compat/command/job_table.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/config/settings.h"
#include "redis_compat/connections/server_env.h"
#include "redis_compat/connections/waiters.h"
#include "redis_compat/jobs/backup/backups.h"
#include "redis_compat/jobs/backup_rotation.h"
#include "redis_compat/jobs/dump_saves.h"
#include "redis_compat/jobs/dump_transfers.h"
#include "redis_compat/jobs/upkeep_slices.h"
#include "store/base/result.h"
#include "store/persistence/digest_job.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Runs the client requests that read the whole state: snapshots, backups, dump files and digests.
/// Each runs in slices between iterations, and reports its outcome to the JobTable.
class Saves final : public PersistenceControl {
 public:
  /// `directory` is absolute, and the base of relative paths in `settings`. `persistence` is
  /// nullptr if the server has none.
  Saves(const ServerEnv& env, const Settings& settings, std::string directory, Shard& shard,
        Persistence* persistence, Iteration& iteration, JobTable& jobs);

  /// Called when the state is loaded.
  void OnLoaded() { dump_saves_.RecordSnapshots(); }
  /// Called when Persistence has finished any snapshot or backup.
  void OnSnapshotEnded();
  /// Called before a connection is destroyed.
  void Forget(const Connection& connection) {
    dump_transfers_.Remove(connection);
    backups_.Forget(connection.client.id);
  }
  /// Runs a slice of each digest and dump file in progress. Returns whether more work is ready.
  ///   served  whether this iteration has served requests
  [[nodiscard]] bool Step(UpkeepSlices& slices, bool served);
  /// The memory of the digest, the dump files and the cluster backups that are in progress.
  [[nodiscard]] size_t BufferBytes() const {
    return dump_saves_.BufferBytes() + dump_transfers_.BufferBytes() + backups_.BufferBytes() +
           digest_.BufferBytes();
  }

  // PersistenceControl
  [[nodiscard]] PersistenceStatus status() const override;
  [[nodiscard]] bool IsSaving() const override;
  [[nodiscard]] Result<JobId> BeginSave(SaveOf what) override;
  [[nodiscard]] Result<bool> ScheduleSave(SaveOf what) override;
  void SendDump(ClientState& client) override;
  [[nodiscard]] Result<JobId> BeginBackup(std::string_view name, uint32_t keep) override;
  [[nodiscard]] JobId RecordBackup(ClusterControl* cluster) override;
  [[nodiscard]] JobId BeginDigest() override;
  [[nodiscard]] Backups* backups() override { return &backups_; }

 private:
  /// A snapshot or backup that a client has requested from Persistence.
  struct Snapshot {
    uint64_t number = 0;  // assigned by Persistence
    JobId job = kNoJob;
    bool rotates = false;  // the job continues with `rotation_`
  };
  JobId BeginJobFor(uint64_t snapshot, bool rotates);
  void EndDigests();

  ServerEnv env_;
  const Settings& settings_;
  const std::string directory_;
  Shard& shard_;
  Persistence* const persistence_;
  JobTable& jobs_;
  Waiters& waiters_;
  const TimeMs started_ms_;

  std::optional<Snapshot> snapshot_;          // Persistence takes one at a time
  std::unique_ptr<BackupRotation> rotation_;  // of the newest backup with KEEP
  bool rotating_ = false;                     // that backup's job is still running
  DigestJob digest_;
  std::map<uint64_t, JobId> digests_;  // the jobs that wait for a digest, by its number
  DumpSaves dump_saves_;
  DumpTransfers dump_transfers_;
  Backups backups_;
};

}  // namespace cloakroom
