#include "store/persistence/persistence.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/persistence/directory_files.h"
#include "store/persistence/past_sessions.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {
namespace {

constexpr int64_t kMarkRetryUs = 5'000'000;

}  // namespace

Persistence::Persistence(Clock& clock, Random& random, Scheduler& scheduler, Disk& disk,
                         Shard& shard, Options options)
    : clock_(clock),
      disk_(disk),
      shard_(shard),
      options_(std::move(options)),
      disk_watch_(clock, disk, shard.durability(), options_.directory),
      directory_(clock, random, disk, shard, options_),
      snapshots_(
          disk, options_, [this](uint64_t oldest) { TrimLog(oldest); },
          [this] { return log_.KeptFrom(); }),
      log_(clock, scheduler, disk, shard, directory_, options_,
           {.changed = [this] { events_.changed(); },
            .failed = [this](const Error& error) { events_.failed(error); }}),
      space_(clock, disk, log_, snapshots_, options_, [this] { rules_.RetrySoon(); }),
      rules_(clock, shard, options_),
      jobs_(clock, disk, shard, directory_, log_, snapshots_, space_, options_,
            {.changed = [this] { events_.changed(); },
             .snapshot_ended =
                 [this](const SnapshotAttempt& attempt, const Result<SnapshotInfo>& result) {
                   SnapshotEnded(attempt, result);
                 },
             .job_done = [this] { events_.job_done(); }}) {}

void Persistence::SetOptions(const Options& options) {
  const RecoverUntil until = options_.until;
  FirstState first = std::move(options_.first);
  options_ = options;
  options_.until = until;
  options_.first = std::move(first);
  UpdatePastMark();
  log_.ApplyOptions();
  rules_.ApplyToWrites();
  rules_.RetrySoon();
  if (!loading()) snapshots_.Trim();
}

// Server startup

Result<void> Persistence::Open() {
  TRY_VOID(directory_.FinishReplacing());
  TRY_VOID(log_.SettleLooseLogs());
  last_backup_.Load();
  auto loading =
      std::make_unique<StateLoading>(clock_, disk_, shard_, directory_, options_, import_commands_);
  TRY_VOID(loading->Open());
  loading_ = std::move(loading);
  shard_.set_loading(true);
  return {};
}

Result<bool> Persistence::Load() {
  CHECK(loading());
  if (jobs_.takes_first()) {
    TRY(const bool more, StepFirstSnapshot());
    if (more) return true;
  } else {
    TRY(const bool more, loading_->Step());
    if (more) return true;
    TRY_VOID(snapshots_.Find());
    rules_.RecordFound(snapshots_.newest_bytes());
    if (loading_->loaded().needs_snapshot) {
      TRY_VOID(jobs_.BeginFirst());
      return true;
    }
  }
  TRY_VOID(EndLoading());
  return false;
}

/// The server cannot start without this snapshot, so the copy of the sessions gives way to it.
Result<bool> Persistence::StepFirstSnapshot() {
  Result<bool> more = jobs_.StepFirst();
  if (more || more.error().code != Code::kNoSpace || !loading_->loaded().has_session_copy ||
      !disk_.RemoveNow(PathIn(options_.directory, file_name::kWithSessions)))
    return more;
  Log(LogLevel::kWarning,
      "Removed {} again, because the disk has no space for it beside the new snapshot. Only a "
      "backup can bring the sessions back",
      file_name::kWithSessions);
  TRY_VOID(jobs_.BeginFirst());
  return true;
}

Result<void> Persistence::LoadNow() {
  TRY_VOID(Open());
  bool more = true;
  while (more) {
    TRY(more, Load());
    if (waits_for_clock()) TRY_VOID(loading_->ResumeTime());
  }
  return {};
}

/// Called when everything is loaded, and the first snapshot is durable if one was needed. Begins or
/// continues the log.
Result<void> Persistence::EndLoading() {
  loaded_ = loading_->status();
  StateLoading::Loaded state = loading_->loaded();
  loading_.reset();
  shard_.set_loading(false);
  shard_.WarnOfExcessKeys();
  if (state.new_history) TRY_VOID(RemoveNewHistoryMark(disk_, options_.directory));
  started_ = true;
  // The previous process may have died between renaming a snapshot and syncing the directory.
  TRY_VOID(disk_.SyncDirectoryNow(options_.directory));
  if (Result<void> saved = options_.keeps() ? directory_.SaveClock() : Result<void>(); !saved) {
    // A start that never serves loses no logout.
    if (state.was_saved) static_cast<void>(SetPastMark(disk_, options_.directory, false));
    return saved;
  }
  state_given_ = state.is_given;
  is_marked_past_ = state.is_marked_past;
  if (!options_.log) {
    UpdatePastMark();
    return {};
  }
  Recovered& recovered = state.recovered;
  // Only a server with a log resumes its old history. Without a log it starts a new history,
  // because replicas must not resume from records that were never on disk.
  if (recovered.history && !state.needs_snapshot) directory_.set_history(*recovered.history);
  if (recovered.log_is_short) {
    Log(LogLevel::kNotice,
        "The log ends before the snapshot, which was taken with the log disabled: starting a new "
        "log");
    TRY_VOID(directory_.RemoveSegments(0, UINT64_MAX));
    recovered.log.segments.clear();
  }
  // A snapshot taken at startup covers the replayed log, so log growth then starts from zero.
  TRY_VOID(log_.Start(recovered.log, state.needs_snapshot ? 0 : recovered.log_bytes));
  log_.RecordNewestSegment();
  UpdatePastMark();
  return {};
}

// Running without a log

/// Keeps the directory marked as past from before the log ends until a log counts again. Returns
/// false if the marker is needed but missing. Blocks if the marker changes.
bool Persistence::UpdatePastMark() {
  if (!started_ || has_stopped_) return true;
  const bool is_past =
      options_.log ? is_marked_past_ && !log_counts() : is_marked_past_ || directory_.is_kept();
  if (is_past == is_marked_past_) return true;
  if (disk_watch_.stalls() || clock_.MonotonicUs() < mark_retry_us_) return !is_past;
  const Result<void> changed = SetPastMark(disk_, options_.directory, is_past);
  if (!changed) {
    if (mark_retry_us_ == 0)
      Log(LogLevel::kWarning, "Cannot record whether the log is on, will retry: {}",
          changed.error().message);
    mark_retry_us_ = clock_.MonotonicUs() + kMarkRetryUs;
    return !is_past;
  }
  mark_retry_us_ = 0;
  is_marked_past_ = is_past;
  return true;
}

Result<void> Persistence::SaveNow() {
  TRY_VOID(jobs_.SaveNow());
  saved_ = Saved{shard_.last_change(), shard_.newest()};
  return {};
}

/// Removes the marker if this stop has saved a snapshot. A node may have changed its state since,
/// while it handed over its role.
void Persistence::RecordSavedStop() {
  if (!is_marked_past_ || !saved_) return;
  Result<void> saved = saved_->change == shard_.last_change() ? Result<void>() : SaveNow();
  if (saved) saved = directory_.newest_state().RecordStop(history(), saved_->newest);
  if (saved) saved = SetPastMark(disk_, options_.directory, false);
  if (!saved)
    Log(LogLevel::kWarning, "The next start will leave out the sessions: {}",
        saved.error().message);
}

// Full resynchronization

Result<void> Persistence::BeginReplacing(bool keeps_old) {
  // A process that has not persisted anything yet may share its directory with other processes.
  const bool owns_files = options_.keeps() && Claim();
  const bool keeps_files = keeps_old && owns_files && !directory_.replacing() && !log_.is_loose();
  if (owns_files && !keeps_files) TRY_VOID(directory_.BeginReplacing());
  if (!keeps_old) directory_.DropPrevious();
  keeps_old_ = keeps_files;
  jobs_.DropAll("the state was replaced meanwhile");
  log_.Drop();
  return {};
}

Result<void> Persistence::EndReplacing() {
  if (keeps_old_) TRY_VOID(directory_.SetAside());
  keeps_old_ = false;
  snapshots_.Forget();
  TRY_VOID(directory_.Replace());
  if (!directory_.replacing()) return {};
  if (options_.log) {
    WalEnd end;
    end.newest = shard_.newest();
    TRY_VOID(log_.Start(end));
  }
  TRY_VOID(directory_.SaveClock());
  static_cast<void>(ScheduleSnapshot());
  return {};
}

// Rolling back to an earlier record

bool Persistence::CanRewind(uint64_t sequence) const {
  if (!log_counts() || loading() || snapshots_.busy()) return false;
  const uint64_t first = log_.get()->writer().first();
  const std::optional<uint64_t> snapshot = snapshots_.NewestUpTo(sequence);
  return first <= snapshot.value_or(0) + 1 && first <= sequence + 1;
}

Result<bool> Persistence::Rewind(uint64_t sequence) {
  if (!std::exchange(rewinding_, true)) {
    jobs_.DropAll("the newest records are discarded");
    log_end_.reset();
    log_.Stop([this](Result<void> result) {
      log_end_ = std::move(result);
      events_.changed();
      if (stopped_) std::exchange(stopped_, {})(*log_end_);
    });
  }
  if (!log_end_) return false;
  rewinding_ = false;
  const Result<void> ended = *std::exchange(log_end_, std::nullopt);
  log_.Drop();
  TRY_VOID(ended);
  TRY_VOID(directory_.newest_state().Forget());
  // Remove snapshots newer than the rollback point first, or a restart would load one of them.
  TRY_VOID(snapshots_.RemoveAfter(sequence));
  TRY(const std::string cut, TruncateWalAt(disk_, directory_.log_path(), sequence + 1));
  Log(LogLevel::kNotice, "{}", cut);
  TRY_VOID(Reload());
  return true;
}

void Persistence::Stop(std::function<void(Result<void> result)> done) {
  if (!std::exchange(has_stopped_, true)) RecordSavedStop();
  // A log can be stopped only once, and Rewind has already done that.
  if (!rewinding_)
    log_.Stop([this, done = std::move(done)](Result<void> result) {
      if (result) log_.RecordStop();
      done(std::move(result));
    });
  else if (log_end_)
    done(*log_end_);
  else
    stopped_ = std::move(done);
}

Result<void> Persistence::Reload() {
  keeps_old_ = false;
  shard_.InterruptCapture();
  shard_.keys().Reset();
  shard_.Restart({});
  options_.until = {};
  options_.first = {};
  started_ = false;
  return Open();
}

// Background maintenance

bool Persistence::Step() {
  if (!disk_watch_.stalls() && UpdatePastMark() && log_.Switch())
    static_cast<void>(ScheduleSnapshot());
  if (!disk_watch_.stalls() && !has_stopped_) log_.RecordNewestSegment();
  directory_.SaveClockIfChanged();
  return jobs_.Step();
}

void Persistence::Housekeep() {
  if (loading()) return;
  disk_watch_.Sample();
  log_.FollowMemoryLimit();
  if (!jobs_.captures() && !shard_.loading() && !rewinding_ && !disk_watch_.stalls())
    space_.Housekeep();
  if (!jobs_.Housekeep()) return;
  // A segment can be dropped only once its successor is durable, and log-keep has passed.
  if (log_.get() != nullptr && !rewinding_) snapshots_.Trim();
  const bool is_needed = directory_.replacing() || log_.is_loose() ||
                         log_.IsLong(rules_.snapshot_bytes()) || space_.NeedsSnapshot();
  if (!rules_.IsDue(is_needed)) return;
  if (const auto begun = BeginSnapshot(); begun)
    Log(LogLevel::kNotice, "{} changes and {} MB of log since the last snapshot: saving",
        rules_.ChangesSince(), log_.GrownBytes() >> 20);
}

/// Drops the log before the oldest snapshot, except for records that are still useful and fit on
/// disk.
void Persistence::TrimLog(uint64_t oldest_snapshot) {
  // Until there are enough snapshots, keep a short log as the fallback for a damaged snapshot.
  uint64_t useful_bytes = snapshots_.has_enough() ? 0 : options_.log_segment_bytes;
  // Keep the log for lagging replicas, up to the size at which a full resync is cheaper. Operators
  // keep a single snapshot to purge deleted data, and a replica must not delay that.
  if (options_.snapshots_kept > 1 && replica_may_lack_ && replica_may_lack_(oldest_snapshot))
    useful_bytes = 2 * std::max(snapshots_.newest_bytes(), options_.log_segment_bytes);
  const uint64_t bytes_max = rules_.lacks_space() ? 0 : space_.LogBytesMax();
  log_.DropBefore(oldest_snapshot + 1, std::min(useful_bytes, bytes_max));
}

void Persistence::SnapshotEnded(const SnapshotAttempt& attempt,
                                const Result<SnapshotInfo>& result) {
  rules_.RecordEnd(attempt, result);
  // Without room for both copies, the new one would never become durable.
  if (!result && result.error().code == Code::kNoSpace) directory_.DropPrevious();
  if (!result) return;
  log_.RecordSnapshot();
  snapshots_.Add({attempt.path, result->sequence, result->bytes});
  if (directory_.replacing() && directory_.EndReplacing()) {
    shard_.durability().set_disk_incomplete(log_.is_loose());
    events_.changed();
  }
  // Close the log segment, or data deleted just before the snapshot could stay on disk until the
  // segment fills.
  if (snapshots_.has_enough()) log_.EndSegment();
  // No snapshot may be removed while a newly enabled log replaces the old one.
  if (log_.CanJoin(result->sequence) && snapshots_.Hold())
    log_.Join([this] {
      UpdatePastMark();
      snapshots_.Release();
    });
  snapshots_.Trim();
}

PersistenceStatus Persistence::status() const {
  PersistenceStatus status{loading() ? loading_->status() : loaded_,
                           jobs_.status(),
                           rules_.status(),
                           log_.status(),
                           disk_watch_.status(),
                           space_.status(shard_.budget().planned_limit())};
  status.loading = loading();
  status.last_backup_ms = last_backup_.time_ms();
  return status;
}

}  // namespace cloakroom
