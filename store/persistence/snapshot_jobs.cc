#include "store/persistence/snapshot_jobs.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/env/disk_path.h"
#include "store/snapshot/snapshot_files.h"
#include "store/snapshot/snapshot_saver.h"

namespace cloakroom {
namespace {

constexpr size_t kStepUnits = 64;                    // units of work per step of a snapshot
constexpr uint64_t kFirstBytes = uint64_t{1} << 20;  // bytes per step of the startup snapshot
constexpr int64_t kLogWaitUs = 10'000'000;           // how long a snapshot waits for the log
constexpr size_t kMemoryShare = 8;                   // a snapshot may use 1/N of the memory in use
constexpr size_t kEndedMax = 64;                     // the number of job results to remember

}  // namespace

struct SnapshotJobs::Job {
  uint64_t id = 0;
  bool backup = false;
  SnapshotAttempt snapshot;
  /// The last record in the snapshot. Before the snapshot starts, the record that must first be on
  /// disk in the log. 0 until Step first examines the job.
  uint64_t sequence = 0;
  int64_t log_awaited_us = 0;  // when the job started waiting for the log
  size_t memory_peak_bytes = 0;
  /// Set while the backup directory's parent is being synced. The callback holds a weak reference.
  std::shared_ptr<bool> syncs_directory;
  std::unique_ptr<SnapshotSaver> saver;  // The saver is nullptr until the snapshot starts.
};

SnapshotJobs::SnapshotJobs(Clock& clock, Disk& disk, Shard& shard, StateDirectory& directory,
                           DiskLog& log, const KeptSnapshots& snapshots, DiskSpace& space,
                           const PersistenceOptions& options, Events events)
    : clock_(clock),
      disk_(disk),
      shard_(shard),
      directory_(directory),
      log_(log),
      snapshots_(snapshots),
      space_(space),
      options_(options),
      events_(std::move(events)) {}

SnapshotJobs::~SnapshotJobs() = default;

/// While a shard is loading, it has no complete state for a snapshot.
bool SnapshotJobs::HasState() const {
  return !shard_.loading() || InjectBug(Bug::kSavesSnapshotDuringSync);
}

// Background snapshot jobs

/// Only Step starts the snapshot, because a command may request one inside an EXEC, whose record is
/// still open.
Result<uint64_t> SnapshotJobs::Begin(std::string path, bool backup) {
  if (!HasState()) return Fail(Code::kLoading, "");
  if (job_) return Fail(Code::kSaving, "");
  if (!backup) TRY_VOID(directory_.BeginKeeping());
  job_ = std::make_unique<Job>();
  job_->id = next_job_++;
  job_->backup = backup;
  job_->snapshot.path = std::move(path);
  job_->snapshot.began_us = job_->log_awaited_us = clock_.MonotonicUs();
  events_.changed();
  return job_->id;
}

/// Makes the backup directory durable, because it may be new and must survive a power failure.
void SnapshotJobs::SyncBackupDirectory() {
  job_->syncs_directory = std::make_shared<bool>(true);
  disk_.SyncDirectory(
      DirectoryOf(DirectoryOf(job_->snapshot.path)),
      [this, alive = std::weak_ptr(job_->syncs_directory)](const Result<void>& synced) {
        if (alive.expired()) return;
        if (!synced) return End(tl::unexpected(synced.error()));
        job_->syncs_directory.reset();
        events_.changed();
      });
}

Result<bool> SnapshotJobs::ScheduleSnapshot() {
  if (job_) {
    scheduled_ = true;
    return false;
  }
  TRY_VOID(BeginSnapshot());
  return true;
}

void SnapshotJobs::BeginScheduled() {
  if (!scheduled_ || job_) return;
  scheduled_ = false;
  if (const auto job = BeginSnapshot(); !job)
    Log(LogLevel::kWarning, "The scheduled snapshot did not start: {}", job.error().message);
}

bool SnapshotJobs::Step() {
  if (!job_ || !HasState()) return false;
  Job& job = *job_;
  if (job.saver == nullptr) {
    if (!MayCapture(job)) return false;
    BeginCapture(job);
  }
  // A snapshot must not get ahead of the log on disk. Otherwise a crash would leave a gap in the
  // log, and recovery could not fall back to the previous snapshot.
  if (!log_.Has(job.sequence) || job.syncs_directory) return false;
  return job.saver->Step(kStepUnits);
}

bool SnapshotJobs::MayCapture(Job& job) {
  if (!job.backup && !space_.FitsSnapshot()) space_.Reclaim();
  if (snapshots_.busy()) return false;
  if (job.sequence == 0) {
    // Start a new log segment before the snapshot, because old records are dropped in whole
    // segments.
    if (!job.backup) log_.EndSegment();
    job.log_awaited_us = clock_.MonotonicUs();
    job.sequence = shard_.newest().sequence;
    shard_.durability().NeedDisk(job.sequence, SyncFor::kBackground);
  }
  if (shard_.has_interruptible_capture()) job.log_awaited_us = clock_.MonotonicUs();
  return log_.Has(job.sequence) && !shard_.has_interruptible_capture();
}

void SnapshotJobs::BeginCapture(Job& job) {
  const SnapshotAttempt now = AttemptNow();
  job.sequence = shard_.newest().sequence;
  job.snapshot.changes = now.changes;
  if (!job.backup) job.snapshot.path = now.path;
  if (job.backup) SyncBackupDirectory();
  job.saver = std::make_unique<SnapshotSaver>(
      disk_, shard_.keys(), directory_.HeaderNow(),
      SnapshotSaver::Options{
          .path = job.snapshot.path, .zstd_level = options_.zstd_level, .wake = events_.changed},
      [this](const Result<SnapshotInfo>& result) { OnSaved(result); });
  job.log_awaited_us = now.began_us;
  shard_.durability().NeedDisk(job.sequence, SyncFor::kBackground);
}

void SnapshotJobs::OnSaved(const Result<SnapshotInfo>& result) {
  if (job_->backup || !LacksSpace(result) || !space_.Reclaim()) return End(result);
  job_->sequence = 0;
  job_->saver.reset();
}

bool SnapshotJobs::captures() const { return job_ && job_->saver != nullptr; }

bool SnapshotJobs::Housekeep() {
  if (!HasState()) return false;
  BeginScheduled();
  if (!job_) return true;
  GiveUpIfStuck(*job_);
  return false;
}

/// Aborts the snapshot if it waits too long for the log, or takes too much memory. Clients are
/// never slowed down for a snapshot, so nothing else limits its memory.
void SnapshotJobs::GiveUpIfStuck(Job& job) {
  if (!log_.Has(job.sequence) && clock_.MonotonicUs() - job.log_awaited_us >= kLogWaitUs) {
    const std::string& refusal = log_.get()->refusal();
    return GiveUp(fmt::format("the log was not synced up to the snapshot within {} s{}{}",
                              kLogWaitUs / 1'000'000, refusal.empty() ? "" : ": ", refusal));
  }
  if (job.saver == nullptr) return;
  job.memory_peak_bytes = std::max(job.memory_peak_bytes, job.saver->MemoryBytes());
  const uint64_t waiting = job.saver->WaitingBytes();
  const uint64_t most =
      std::max<uint64_t>(options_.snapshot_waiting_bytes, shard_.Measure().Used() / kMemoryShare);
  if (waiting <= most) return;
  GiveUp(fmt::format(
      "the disk is too slow for the write rate: {} bytes are buffered, and the limit is {}",
      waiting, most));
}

void SnapshotJobs::GiveUp(std::string_view reason) {
  job_->snapshot.given_up = true;
  End(Fail(Code::kUnavailable, "aborted because {}", reason));
}

void SnapshotJobs::End(const Result<SnapshotInfo>& result) {
  const std::unique_ptr<Job> job = std::move(job_);
  const std::string& path = job->snapshot.path;
  status_.last_memory_bytes = job->memory_peak_bytes;
  if (job->backup) {
    RecordBackupFile(path, result.has_value());
    if (result)
      Log(LogLevel::kNotice, "Backup {}: {} entries, {} bytes", path, result->entries,
          result->bytes);
    else
      Log(LogLevel::kWarning, "Backup {} failed: {}", path, result.error().message);
  } else {
    events_.snapshot_ended(job->snapshot, result);
  }
  RecordResult(job->id, result ? Result<void>() : tl::unexpected(result.error()));
  BeginScheduled();
  events_.job_done();
}

void SnapshotJobs::RecordResult(uint64_t job, Result<void> result) {
  ended_.push_back({job, std::move(result)});
  if (ended_.size() > kEndedMax) ended_.pop_front();
}

std::optional<Result<void>> SnapshotJobs::JobResult(uint64_t job) const {
  for (const Ended& ended : ended_)
    if (ended.id == job) return ended.result;
  if (job_ && job_->id == job) return std::nullopt;
  return Fail(Code::kUnavailable, "the result of the save has expired");
}

void SnapshotJobs::DropAll(std::string_view reason) {
  if (job_) {
    RecordResult(job_->id, Fail(Code::kUnavailable, reason));
    job_.reset();
    events_.job_done();
  }
  scheduled_ = false;
  space_.Cancel();
}

// Snapshots taken outside background jobs

SnapshotAttempt SnapshotJobs::AttemptNow() const {
  return {.path = directory_.path() + "/" + SnapshotName(shard_.newest().sequence),
          .changes = shard_.changes(),
          .began_us = clock_.MonotonicUs()};
}

Result<void> SnapshotJobs::SaveNow() {
  if (shard_.loading()) return Fail(Code::kLoading, "");
  TRY_VOID(directory_.BeginKeeping());
  shard_.InterruptCapture();
  const bool replaces_job = job_ != nullptr;
  if (replaces_job) {
    RecordResult(job_->id, Fail(Code::kUnavailable, "another save took its place"));
    job_.reset();
  }
  const SnapshotAttempt attempt = AttemptNow();
  space_.Cancel();
  Result<SnapshotInfo> result;
  do {
    result = SaveSnapshotNow(disk_, shard_.keys(), directory_.HeaderNow(), attempt.path,
                             options_.zstd_level);
  } while (LacksSpace(result) && space_.ReclaimNow());
  events_.snapshot_ended(attempt, result);
  if (replaces_job) events_.job_done();
  if (!result) return tl::unexpected(result.error());
  return {};
}

Result<void> SnapshotJobs::BeginFirst() {
  TRY_VOID(directory_.BeginKeeping());
  first_attempt_ = AttemptNow();
  first_ = std::make_unique<SnapshotWriter>(
      disk_, shard_.keys(), directory_.HeaderNow(),
      SnapshotWriter::Options{.path = first_attempt_.path, .zstd_level = options_.zstd_level});
  Log(LogLevel::kNotice, "Saving the loaded data as a snapshot before accepting changes");
  return {};
}

Result<bool> SnapshotJobs::StepFirst() {
  Result<bool> more = first_->Step(kFirstBytes);
  if (more && *more) return true;
  if (more)
    events_.snapshot_ended(first_attempt_, first_->info());
  else
    events_.snapshot_ended(first_attempt_, tl::unexpected(more.error()));
  first_.reset();
  return more;
}

// Status reporting

SnapshotJobStatus SnapshotJobs::status() const {
  SnapshotJobStatus status = status_;
  status.save_scheduled = scheduled_;
  if (!job_) return status;
  status.saving = !job_->backup;
  status.saving_backup = job_->backup;
  status.save_took_ms = (clock_.MonotonicUs() - job_->snapshot.began_us) / 1000;
  if (job_->saver == nullptr) return status;
  status.save_entries = job_->saver->entries();
  status.save_entries_expected = job_->saver->entries_expected();
  status.save_memory_bytes = job_->saver->MemoryBytes();
  status.save_memory_peak_bytes =
      std::max<uint64_t>(job_->memory_peak_bytes, status.save_memory_bytes);
  return status;
}

size_t SnapshotJobs::BufferBytes() const { return captures() ? job_->saver->MemoryBytes() : 0; }

}  // namespace cloakroom
