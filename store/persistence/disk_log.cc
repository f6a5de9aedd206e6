#include "store/persistence/disk_log.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/base/log.h"
#include "store/env/disk_path.h"
#include "store/persistence/directory_files.h"
#include "store/snapshot/snapshot_files.h"

namespace cloakroom {
namespace {

constexpr int64_t kBeginRetryUs = 5'000'000;  // the retry delay if the log fails to start

}  // namespace

DiskLog::DiskLog(Clock& clock, Scheduler& scheduler, Disk& disk, Shard& shard,
                 StateDirectory& directory, const PersistenceOptions& options, Events events)
    : clock_(clock),
      scheduler_(scheduler),
      disk_(disk),
      shard_(shard),
      directory_(directory),
      options_(options),
      events_(std::move(events)) {}

DiskLog::~DiskLog() { shard_.SetJournal(nullptr, AckLevel::kMemory); }

AckLevel DiskLog::Promised() const {
  if (!options_.log || is_loose()) return AckLevel::kMemory;
  return options_.sync == SyncPolicy::kAlways ? AckLevel::kDisk : AckLevel::kOs;
}

Result<void> DiskLog::SettleLooseLogs() {
  const std::string& directory = directory_.path();
  TRY(const std::vector<std::string> files, disk_.ListNow(directory));
  TRY(const SnapshotList snapshots, ListSnapshots(disk_, directory));
  const uint64_t in_snapshot =
      snapshots.snapshots.empty() ? 0 : snapshots.snapshots.front().sequence;
  for (const std::string& name : files) {
    const std::optional<uint64_t> first = ParseLooseLogMark(name);
    if (!first) continue;
    // The snapshot must include the log's first record. One that ends just before that record may
    // belong to an older history.
    const bool joined = in_snapshot >= *first;
    TRY_VOID(joined ? directory_.RemoveSegments(0, *first)
                    : directory_.RemoveSegments(*first, UINT64_MAX));
    TRY_VOID(RemoveMarker(disk_, directory, name));
  }
  return {};
}

Result<void> DiskLog::Start(const WalEnd& end, uint64_t unsaved_bytes) {
  TRY_VOID(MakeDirectoryDurably(disk_, directory_.log_path()));
  GroupCommit::Options options;
  options.log.directory = directory_.log_path();
  options.log.history = directory_.history();
  options.log.segment_bytes = options_.log_segment_bytes;
  options.log.reserve_bytes = options_.log_reserve_bytes;
  options.log.keep_bytes = options_.log_keep_bytes;
  options.log.keep_ms = options_.log_keep_ms;
  options.policy = options_.sync;
  auto log = std::make_unique<GroupCommit>(clock_, scheduler_, disk_, std::move(options),
                                           GroupCommit::Events{events_.changed, events_.failed});
  TRY_VOID(log->StartNow(end, shard_.newest().sequence));
  log_ = std::move(log);
  const uint64_t bytes = log_->writer().bytes();
  bytes_at_snapshot_ = bytes - std::min(bytes, unsaved_bytes);
  shard_.SetJournal(log_.get(), Promised());
  return {};
}

bool DiskLog::Switch() {
  if (has_ended_) {
    RecordEnded();
    return false;
  }
  const bool waits = ending_log_ || shard_.loading() || directory_.replacing();
  if (options_.log == (log_ != nullptr) || waits) return false;
  if (!options_.log) {
    End();
    return false;
  }
  if (clock_.MonotonicUs() < not_before_us_) return false;
  const Result<void> begun = Begin();
  if (begun) return true;
  not_before_us_ = clock_.MonotonicUs() + kBeginRetryUs;
  Log(LogLevel::kWarning, "Cannot start the log, will retry: {}", begun.error().message);
  return false;
}

/// Starts a log, which recovery can use only once a snapshot reaches it. Blocks for a few fsyncs.
Result<void> DiskLog::Begin() {
  TRY_VOID(directory_.BeginKeeping());
  TRY_VOID(SettleLooseLogs());
  const RecordHeader newest = shard_.newest();
  TRY_VOID(CreateMarker(disk_, directory_.path(), LooseLogMark(newest.sequence + 1)));
  WalEnd end;
  end.newest = newest;
  loose_from_ = newest.sequence + 1;
  if (Result<void> started = Start(end); !started) {
    loose_from_ = 0;
    return started;
  }
  shard_.durability().set_disk_incomplete(true);
  Log(LogLevel::kNotice,
      "The log starts at record {}, and can be used for recovery once a snapshot reaches that "
      "record",
      loose_from_);
  return {};
}

/// Stops the log. Pending records are still written and synced, because replies may wait for them.
void DiskLog::End() {
  shard_.SetJournal(nullptr, AckLevel::kMemory);
  shard_.durability().set_disk_incomplete(false);
  loose_from_ = 0;
  ending_log_ = std::move(log_);
  ending_log_->Stop([this](const Result<void>& result) {
    if (!result)
      Log(LogLevel::kWarning, "The end of the log may not be on disk: {}", result.error().message);
    has_ended_ = true;  // The log must not be destroyed inside its own callback.
    events_.changed();
    if (stopped_) std::exchange(stopped_, {})(result);
  });
}

void DiskLog::RecordEnded() {
  has_ended_ = false;
  ending_log_.reset();
  shard_.ReleaseReplies();
  if (const Result<void> settled = SettleLooseLogs(); !settled)
    Log(LogLevel::kWarning, "{}", settled.error().message);
  Log(LogLevel::kNotice, "The log is disabled: further changes are saved only by snapshots");
  events_.changed();
}

void DiskLog::Drop() {
  shard_.SetJournal(nullptr, AckLevel::kMemory);
  log_.reset();
  loose_from_ = 0;
}

void DiskLog::Stop(std::function<void(Result<void> result)> done) {
  if (log_)
    log_->Stop(std::move(done));
  else if (ending_log_ && !has_ended_)
    stopped_ = std::move(done);
  else
    done({});
}

void DiskLog::ApplyOptions() {
  if (!log_) return;
  log_->set_policy(options_.sync);
  log_->writer().set_keep(options_.log_keep_bytes, options_.log_keep_ms);
  shard_.durability().set_promised(Promised());
}

void DiskLog::FollowMemoryLimit() {
  if (!log_) return;
  constexpr uint64_t kShare = 32;
  constexpr uint64_t kBytesMin = uint64_t{4} << 20;
  const uint64_t share = shard_.budget().limited() ? shard_.budget().limit() / kShare : UINT64_MAX;
  log_->set_pending_bytes_max(
      std::clamp(share, kBytesMin, GroupCommit::Options().pending_bytes_max));
}

void DiskLog::RecordNewestSegment() {
  if (!log_ || is_loose() || directory_.replacing() || !log_->writer().OnlyNewestUnsynced()) return;
  directory_.newest_state().RecordSegment(log_->writer().history(), shard_.newest(),
                                          log_->writer().newest_first());
}

void DiskLog::RecordStop() {
  if (!log_ || is_loose() || directory_.replacing() || !Has(shard_.newest().sequence)) return;
  static_cast<void>(
      directory_.newest_state().RecordStop(log_->writer().history(), shard_.newest()));
}

bool DiskLog::Has(uint64_t sequence) const {
  return !log_ || log_->Reached(AckLevel::kDisk) >= sequence;
}

void DiskLog::RecordSnapshot() {
  if (log_) bytes_at_snapshot_ = log_->writer().cumulative_bytes();
}

void DiskLog::EndSegment() {
  if (log_) log_->EndSegment();
}

uint64_t DiskLog::KeptFrom() const {
  return log_ ? log_->writer().KeptFrom(shard_.newest().time_ms) : UINT64_MAX;
}

uint64_t DiskLog::GrownBytes() const {
  return log_ ? log_->writer().cumulative_bytes() - bytes_at_snapshot_ : 0;
}

bool DiskLog::IsLong(uint64_t snapshot_bytes) const {
  if (!log_ || options_.log_growth_percent == 0) return false;
  const uint64_t grown = GrownBytes();
  return grown >= options_.log_bytes_min &&
         grown >= snapshot_bytes / 100 * options_.log_growth_percent;
}

/// Removes the old log's files one at a time, and the marker file last. The new log becomes valid
/// for recovery once the marker's removal is durable.
void DiskLog::Join(const std::function<void()>& done) {
  const auto then = [this, first = loose_from_, done](std::function<void()> next) -> Disk::Done {
    return [this, first, done, next = std::move(next)](const Result<void>& result) {
      if (result && loose_from_ == first) return next();
      if (!result) Log(LogLevel::kWarning, "{}", result.error().message);
      done();
    };
  };
  const std::string log_path = directory_.log_path();
  const auto names = disk_.ListNow(log_path).value_or(std::vector<std::string>());
  const auto old = std::find_if(names.begin(), names.end(), [this](const std::string& name) {
    return ParseWalSegmentName(name).value_or(loose_from_) < loose_from_;
  });
  if (old != names.end())
    return disk_.Remove(log_path + "/" + *old, then([this, done] { Join(done); }));
  const Disk::Done counts = then([this, done] {
    loose_from_ = 0;
    shard_.durability().set_disk_incomplete(directory_.replacing());
    shard_.durability().set_promised(Promised());
    Log(LogLevel::kNotice, "The log can be used for recovery from now on");
    events_.changed();
    done();
  });
  const std::string marker = directory_.path() + "/" + LooseLogMark(loose_from_);
  disk_.SyncDirectory(log_path, then([this, marker, then, counts] {
                        disk_.Remove(marker, then([this, counts] {
                                       disk_.SyncDirectory(directory_.path(), counts);
                                     }));
                      }));
}

void DiskLog::DropBefore(uint64_t sequence, uint64_t target_bytes) {
  if (log_) log_->writer().DropBefore(sequence, shard_.newest().time_ms, target_bytes);
}

LogStatus DiskLog::status() const {
  LogStatus status;
  if (!log_) return status;
  status.log = true;
  status.log_bytes = log_->writer().bytes();
  status.log_pending_bytes = log_->PendingBytes();
  status.log_buffer_bytes = log_->BufferBytes();
  status.log_syncing = log_->SyncingSinceUs().has_value();
  status.log_refuses = !log_->refusal().empty();
  status.log_first = log_->writer().first();
  status.log_segments = log_->writer().segments();
  return status;
}

}  // namespace cloakroom
