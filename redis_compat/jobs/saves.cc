#include "redis_compat/jobs/saves.h"

#include <utility>

#include "redis_compat/command/cluster/backup_state.h"
#include "redis_compat/jobs/backup_path.h"
#include "store/base/check.h"
#include "store/base/text/dated_name.h"

namespace cloakroom {
namespace {

constexpr size_t kDigestUnits = 32;  // units of digest work between clock checks

}  // namespace

Saves::Saves(const ServerEnv& env, const Settings& settings, std::string directory, Shard& shard,
             Persistence* persistence, Iteration& iteration, JobTable& jobs)
    : env_(env),
      settings_(settings),
      directory_(std::move(directory)),
      shard_(shard),
      persistence_(persistence),
      jobs_(jobs),
      waiters_(iteration.waiters()),
      started_ms_(shard.steady()),
      digest_(shard, persistence, [this] { EndDigests(); }),
      dump_saves_(env, settings, shard, persistence, jobs, waiters_),
      dump_transfers_(env, settings, shard, persistence, iteration),
      backups_({env, settings, shard, persistence, jobs, waiters_, [this](std::string_view name) {
                  return PrepareBackup(*env_.disk, settings_, directory_, name);
                }}) {}

bool Saves::Step(UpkeepSlices& slices, bool served) {
  bool more = false;
  if (!digest_.idle() && slices.Run(served, [this] { return digest_.Step(kDigestUnits); }))
    more = true;
  if (!dump_saves_.idle() && slices.Run(served, [this] { return dump_saves_.Step(); })) more = true;
  if (!dump_transfers_.idle() && slices.Run(served, [this] { return dump_transfers_.Step(); }))
    more = true;
  BackupSource& source = backups_.source();
  if (!source.idle() && slices.Run(served, [&source] { return source.Step(); })) more = true;
  return more;
}

PersistenceStatus Saves::status() const {
  PersistenceStatus status;
  if (persistence_ != nullptr) {
    status = persistence_->status();
    dump_saves_.Describe(status);
  } else {
    status.last_save_ms = started_ms_;
    status.changes_since_save = shard_.changes();
  }
  if (backups_.source().is_saving()) status.saving_backup = true;
  return status;
}

bool Saves::IsSaving() const {
  if (rotating_) return true;
  const PersistenceStatus now = status();
  return now.saving || now.saving_backup;
}

Result<JobId> Saves::BeginSave(SaveOf what) {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  if (what == SaveOf::kSnapshotAndDump) return dump_saves_.Begin();
  TRY(const uint64_t snapshot, persistence_->BeginSnapshot());
  return BeginJobFor(snapshot, /*rotates=*/false);
}

Result<bool> Saves::ScheduleSave(SaveOf what) {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  return what == SaveOf::kSnapshot ? persistence_->ScheduleSnapshot() : dump_saves_.Schedule();
}

void Saves::SendDump(ClientState& client) {
  client.options.takes_dump = true;
  dump_transfers_.Add(*client.connection);
}

Result<JobId> Saves::BeginBackup(std::string_view name, uint32_t keep) {
  if (persistence_ == nullptr || env_.disk == nullptr)
    return Fail(Code::kUnavailable, "there is no disk");
  if (keep == 0) {
    TRY(const std::string path, PrepareBackup(*env_.disk, settings_, directory_, name));
    TRY(const uint64_t snapshot, persistence_->BeginBackup(path));
    return BeginJobFor(snapshot, /*rotates=*/false);
  }
  if (rotating_) return Fail(Code::kSaving, "");
  const size_t file = name.rfind('/') + 1;  // the offset of the file name in the path
  TRY(DatedName pattern, DatedName::Parse(name.substr(file)));
  const std::string dated = std::string(name.substr(0, file)) + pattern.At(env_.clock.WallMs());
  TRY(std::string path, PrepareBackup(*env_.disk, settings_, directory_, dated));
  TRY(const uint64_t snapshot, persistence_->BeginBackup(path));
  const JobId job = BeginJobFor(snapshot, /*rotates=*/true);
  rotating_ = true;
  rotation_ = std::make_unique<BackupRotation>(
      *env_.disk, BackupRotation::Plan{std::move(path), std::move(pattern), keep},
      [this, job](const Result<void>& result) {
        rotating_ = false;
        jobs_.End(job, result);
        waiters_.Wake(await::Event::kSaveEnded);
      });
  return job;
}

JobId Saves::RecordBackup(ClusterControl* cluster) {
  if (persistence_ == nullptr) return kNoJob;
  const TimeMs now_ms = env_.clock.WallMs();
  const JobId local = jobs_.Begin();
  persistence_->last_backup().Set(now_ms, [this, local] { jobs_.End(local, Result<void>()); });
  const Topology* const topology = cluster == nullptr ? nullptr : cluster->topology();
  if (topology == nullptr) return local;
  return cluster->requests().Set(kLastBackupSetting, std::to_string(now_ms)).value_or(local);
}

JobId Saves::BeginJobFor(uint64_t snapshot, bool rotates) {
  CHECK(!snapshot_);
  snapshot_ = Snapshot{.number = snapshot, .job = jobs_.Begin(), .rotates = rotates};
  return snapshot_->job;
}

void Saves::OnSnapshotEnded() {
  if (const auto result = snapshot_ ? persistence_->JobResult(snapshot_->number) : std::nullopt) {
    const Snapshot ended = *std::exchange(snapshot_, std::nullopt);
    if (ended.rotates)
      rotation_->OnBackupEnded(*result);
    else
      jobs_.End(ended.job, *result);
  }
  dump_saves_.JobEnded();
  waiters_.Wake(await::Event::kSaveEnded);
  env_.scheduler.RequestIteration();  // a digest or dump file may be waiting for the snapshot
}

// All clients that request a digest before its computation starts share one job.
JobId Saves::BeginDigest() {
  JobId& job = digests_[digest_.Ask()];
  if (job == kNoJob) job = jobs_.Begin();
  return job;
}

void Saves::EndDigests() {
  while (!digests_.empty()) {
    const auto [number, job] = *digests_.begin();
    const std::string* const text = digest_.Find(number);
    if (text == nullptr) return;
    digests_.erase(number);
    jobs_.End(job, JobOutcome(*text));
  }
}

}  // namespace cloakroom
