#include "redis_compat/jobs/dump_saves.h"

#include <optional>
#include <utility>

#include "store/base/log.h"
#include "store/persistence/directory_files.h"

namespace cloakroom {

DumpJob::Options DumpOptions(const Settings& settings) {
  return {.redis_version = settings.redis_version,
          .dialect = settings.dumps_for_valkey ? RdbDialect::kValkey : RdbDialect::kRedis,
          .listpack_form = settings.dumps_new_listpacks ? ListpackForm::kNew : ListpackForm::kOld};
}

DumpSaves::DumpSaves(const ServerEnv& env, const Settings& settings, Shard& shard,
                     Persistence* persistence, JobTable& jobs, Waiters& waiters)
    : env_(env),
      settings_(settings),
      shard_(shard),
      persistence_(persistence),
      jobs_(jobs),
      waiters_(waiters) {
  RecordSnapshots();
}

std::string DumpSaves::Path() const {
  return settings_.persistence.directory + "/" + settings_.dump_file;
}

Result<void> DumpSaves::CheckName() const {
  const std::string& name = settings_.dump_file;
  if (!IsDirectoryFileName(name) && !Persistence::IsOwnName(name)) return {};
  return Fail(Code::kInvalid,
              "dbfilename cannot be '{}': the name is reserved for the server's own files", name);
}

Result<JobId> DumpSaves::Begin() {
  if (persistence_ == nullptr) return Fail(Code::kUnavailable, "there is no disk");
  const PersistenceStatus status = persistence_->status();
  if (stage_ != Stage::kNone || status.saving_backup) return Fail(Code::kSaving, "");
  TRY_VOID(CheckName());
  RecordSnapshots();
  if (status.saving)
    stage_ = Stage::kWaiting;  // the running snapshot lacks the latest changes
  else
    TRY_VOID(BeginSnapshot());
  began_us_ = env_.clock.MonotonicUs();
  job_ = jobs_.Begin();
  return job_;
}

Result<bool> DumpSaves::Schedule() {
  const Result<JobId> begun = Begin();
  if (!begun && begun.error().code != Code::kSaving) return tl::unexpected(begun.error());
  scheduled_ = !begun;
  return begun.has_value();
}

Result<void> DumpSaves::BeginSnapshot() {
  TRY(snapshot_job_, persistence_->BeginSnapshot());
  stage_ = Stage::kSnapshot;
  return {};
}

void DumpSaves::RecordSnapshots() {
  if (persistence_ == nullptr) return;
  const TimeMs snapshot_ms = persistence_->status().last_save_ms;
  if (std::exchange(snapshot_ms_, snapshot_ms) == snapshot_ms || stage_ != Stage::kNone ||
      dump_failed())
    return;
  saved_ms_ = snapshot_ms;
  took_ms_ = -1;
}

/// Whether an automatic snapshot also refreshes the dump file.
bool DumpSaves::Renews() const {
  if (dump_failed()) return true;
  if (settings_.persistence.save_rules.empty() || settings_.dump_file.empty() ||
      env_.disk == nullptr)
    return false;
  const Result<DumpHead> head = ReadDumpHead(*env_.disk, Path());
  return head && head->is_own && CheckName();
}

bool DumpSaves::IsRetryDue() const {
  return dump_failed() && env_.clock.MonotonicUs() >= retry_us_ && settings_.persistence.keeps() &&
         !settings_.dump_file.empty() && CheckName();
}

void DumpSaves::JobEnded() {
  if (stage_ == Stage::kSnapshot) {
    const std::optional<Result<void>> snapshot = persistence_->JobResult(snapshot_job_);
    if (snapshot && *snapshot && !settings_.dump_file.empty() && env_.disk != nullptr)
      BeginDump();
    else if (snapshot)
      End(*snapshot);
  } else if (stage_ == Stage::kNone && persistence_->status().last_save_ms != snapshot_ms_ &&
             Renews()) {
    began_us_ = env_.clock.MonotonicUs();
    BeginDump();
  }
  RecordSnapshots();
}

void DumpSaves::BeginDump() {
  stage_ = Stage::kDump;
  saver_ = std::make_unique<DumpSaver>(*env_.disk, Path(),
                                       [this] { env_.scheduler.RequestIteration(); });
  dump_ = std::make_unique<DumpJob>(shard_, persistence_, DumpOptions(settings_));
  env_.scheduler.RequestIteration();
}

bool DumpSaves::Step() {
  if (stage_ == Stage::kDump) return StepDump();
  if (stage_ == Stage::kWaiting) {
    const Result<void> begun = BeginSnapshot();
    if (!begun && begun.error().code != Code::kSaving) End(begun);
  } else if (stage_ == Stage::kNone && std::exchange(scheduled_, false)) {
    if (const Result<bool> begun = Schedule(); !begun)
      Log(LogLevel::kWarning, "The scheduled save did not start: {}", begun.error().message);
  } else if (stage_ == Stage::kNone && IsRetryDue()) {
    began_us_ = env_.clock.MonotonicUs();
    BeginDump();
  }
  return false;
}

bool DumpSaves::StepDump() {
  if (saver_->result()) {
    End(*saver_->result());
    return scheduled_;
  }
  const Result<bool> more = dump_->Step();
  if (!more) {
    End(tl::unexpected(more.error()));
    return scheduled_;
  }
  if (!saver_->ready()) return *more;
  std::string piece = dump_->Take();
  if (piece.empty()) return *more;
  saver_->Write(std::move(piece), dump_->done());
  return true;
}

void DumpSaves::End(const Result<void>& result) {
  took_ms_ = (env_.clock.MonotonicUs() - began_us_) / 1000;
  if (stage_ == Stage::kDump) {
    dump_failures_ = result ? 0 : dump_failures_ + 1;
    retry_us_ = env_.clock.MonotonicUs() + SaveBackoffUs(dump_failures_);
    if (result)
      Log(LogLevel::kNotice, "Saved RDB file {}: {} bytes", Path(), saver_->size_bytes());
    else
      Log(LogLevel::kWarning, "The RDB file {} could not be saved: {}", Path(),
          result.error().message);
  }
  RecordSnapshots();
  if (result) saved_ms_ = env_.clock.WallMs();
  if (job_ != kNoJob) jobs_.End(std::exchange(job_, kNoJob), result);
  stage_ = Stage::kNone;
  dump_.reset();
  saver_.reset();
  waiters_.Wake(await::Event::kSaveEnded);
  env_.scheduler.RequestIteration();  // another save may be scheduled
}

void DumpSaves::Describe(PersistenceStatus& status) const {
  const bool follows_snapshots = stage_ == Stage::kNone && !dump_failed();
  if (!follows_snapshots || status.last_save_ms == snapshot_ms_) status.last_save_ms = saved_ms_;
  if (took_ms_ >= 0) status.last_took_ms = took_ms_;
  if (dump_failed()) status.last_save_good = false;
  if (scheduled_) status.save_scheduled = true;
  if (stage_ == Stage::kNone) return;
  status.saving = true;
  status.save_took_ms = (env_.clock.MonotonicUs() - began_us_) / 1000;
  status.save_memory_bytes += BufferBytes();
}

}  // namespace cloakroom
