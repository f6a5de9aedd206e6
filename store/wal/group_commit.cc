#include "store/wal/group_commit.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

constexpr int64_t kSecondUs = 1'000'000;
constexpr TimeMs kRetryMs = 1000;
// The log space that a record needs besides its ops: its frame header and a possible sync marker.
constexpr uint64_t kFramesBytes = 2 * kWalFrameBytes;
// The buffer of a huge batch is freed immediately. A buffer that grew under load is freed soon
// after the load drops.
constexpr size_t kKeptCapacityMax = size_t{4} << 20;
constexpr size_t kKeepBytesMin = size_t{256} << 10;
constexpr size_t kUsedPartMin = 16;  // A buffer is kept if at least 1/N of it was used.

DiskFile::Fill FillFor(SyncPolicy policy) {
  return policy == SyncPolicy::kAlways ? DiskFile::Fill::kZeros : DiskFile::Fill::kNothing;
}

}  // namespace

GroupCommit::GroupCommit(Clock& clock, Scheduler& scheduler, Disk& disk, Options options,
                         Events events)
    : clock_(clock),
      options_(std::move(options)),
      events_(std::move(events)),
      writer_(disk, options_.log, [this] { OnSpaceChanged(); }),
      salt_(WalSalt(options_.log.history)),
      sync_timer_(scheduler.MakeTimer([this] {
        sync_is_timed_ = false;
        Advance();
      })),
      retry_timer_(scheduler.MakeTimer([this] { Retry(); })) {
  writer_.set_fill(FillFor(options_.policy));
}
GroupCommit::~GroupCommit() = default;

Result<void> GroupCommit::StartNow(const WalEnd& end, uint64_t last) {
  CHECK(last >= end.newest.sequence);
  TRY_VOID(writer_.StartNow(end, last + 1));
  appended_ = written_ = synced_ = marked_ = last;
  appended_time_ = end.newest.time_ms;
  appended_epoch_ = end.newest.epoch;
  sync_began_us_ = clock_.MonotonicUs();
  asked_ = kFramesBytes;  // Make the first call to EndIteration reserve disk space.
  return {};
}

void GroupCommit::Append(const RecordHeader& header, std::string_view ops, std::string* owner) {
  // A cluster may still appoint a stopping node. Its record reaches no level, as after a crash.
  if (is_closed_) return;
  // Invariant: sequence numbers have no gaps or repeats, and timestamps never decrease.
  // Why: recovery relies on having read every record.
  // Pair: WalReader checks the same conditions when it reads the log.
  CHECK(header.sequence == appended_ + 1 && header.time_ms >= appended_time_ &&
        header.epoch >= appended_epoch_);
  appended_ = header.sequence;
  appended_epoch_ = header.epoch;
  appended_time_ = header.time_ms;
  pending_.Append(salt_, header, ops, owner);
}

void GroupCommit::NeedDisk(uint64_t sequence, SyncFor waiter) {
  disk_wanted_ = std::max(disk_wanted_, sequence);
  if (waiter == SyncFor::kReply) reply_wanted_ = std::max(reply_wanted_, sequence);
}

void GroupCommit::EndIteration() {
  if (!pending_.empty() || AwaitsSync() || asked_ != 0) Advance();
}

void GroupCommit::EndSegment() {
  if (stopped_) return;
  writer_.set_ends_early(true);
  Advance();
}

uint64_t GroupCommit::Reached(AckLevel level) const {
  switch (level) {
    case AckLevel::kMemory:
      return appended_;
    case AckLevel::kOs:
      return written_;
    case AckLevel::kDisk:
      return InjectBug(Bug::kCountsUnsyncedAsSynced) ? appended_ : synced_;
    case AckLevel::kReplicas:
    case AckLevel::kSafe:
    case AckLevel::kReaders:
      break;
  }
  return 0;
}

bool GroupCommit::WantsDisk() const {
  return options_.policy == SyncPolicy::kAlways || AwaitsSync();
}

/// Whether each write waits for the running sync, and is synced in the same job. On a slow disk,
/// that would hold up the replies that need only the write.
bool GroupCommit::JoinsWriteAndSync() const {
  constexpr int64_t kSlowSyncUs = 100'000;
  if (options_.policy == SyncPolicy::kAlways) return true;
  return reply_wanted_ > synced_ && last_sync_us_ < kSlowSyncUs &&
         (!syncing_ || clock_.MonotonicUs() - sync_began_us_ < kSlowSyncUs);
}

void GroupCommit::EndSync() {
  syncing_ = false;
  last_sync_us_ = clock_.MonotonicUs() - sync_began_us_;
}

// The log's state machine runs whenever a disk operation completes, and starts the next ones.

void GroupCommit::Advance() {
  if (dead_) {
    if (stopped_) Stopped(cloakroom::Fail(Code::kSyncFailed, "a sync of the log has failed"));
    return;
  }
  WriteIfPossible();
  if (!writer_.full()) Reserve(asked_);
  SyncIfDue();
  StopIfDone();
}

void GroupCommit::WriteIfPossible() {
  if ((pending_.empty() && !writer_.ends_early()) || writer_.busy() || write_error_) return;
  // Only one fsync runs at a time. Delay the write until it finishes, so that the next fsync covers
  // as many records as possible.
  const bool joins = JoinsWriteAndSync();
  if (joins && syncing_) return;
  if (writer_.WantsNextSegment() && clock_.MonotonicUs() >= segment_retry_us_) {
    NextSegment();
    return;
  }
  if (pending_.empty()) return;
  // Wait until Reserve has allocated more disk space.
  if (pending_.size() + kWalFrameBytes > writer_.FreeBytes()) return;
  WritePending(joins && writer_.OnlyNewestUnsynced());
}

void GroupCommit::WritePending(bool and_sync) {
  if (synced_ > marked_) {
    pending_.AppendMarker(salt_, synced_);
    marked_ = synced_;
  }
  batch_bytes_ = pending_.size();
  batch_memory_ = pending_.memory_bytes();
  batch_last_ = appended_;
  WalBuffer::Parts batch = pending_.Take(std::exchange(spare_, {}));
  write_began_us_ = clock_.MonotonicUs();
  if (and_sync) {
    syncing_ = true;
    sync_began_us_ = write_began_us_;
  }
  writer_.Write(std::move(batch), and_sync ? DiskFile::Then::kSync : DiskFile::Then::kNothing,
                [this, and_sync](Result<void> result, WalBuffer::Parts parts) {
                  Written(std::move(result), std::move(parts), and_sync);
                });
}

void GroupCommit::Written(Result<void> result, WalBuffer::Parts parts, bool and_sync) {
  if (and_sync) EndSync();
  if (!result) {
    if (result.error().code == Code::kSyncFailed) return Fail(std::move(result).error());
    // The records of a failed write are not acknowledged yet. They are rewritten at the same offset
    // once the disk recovers, and no new records are accepted until then.
    failed_ = std::move(parts);
    write_error_ = result.error().code;
    Refuse(std::move(result).error().message);
    StopIfDone();
    return events_.changed();
  }
  write_error_.reset();
  written_ = batch_last_;
  batch_bytes_ = 0;
  batch_memory_ = 0;
  if (and_sync) synced_ = written_;
  const size_t most = std::clamp(parts[0].size() * kUsedPartMin, kKeepBytesMin, kKeptCapacityMax);
  parts[0].clear();
  parts.resize(parts[0].capacity() <= most ? 1 : 0);
  spare_ = std::move(parts);
  if (!writer_.full()) Accept();
  Advance();
  events_.changed();
}

void GroupCommit::NextSegment() {
  write_began_us_ = clock_.MonotonicUs();
  writer_.NextSegment(written_ + 1, synced_, appended_time_, pending_.size(),
                      [this](const Result<void>& result) {
                        // If creating a segment fails, keep using the old one while it has space.
                        if (!result) {
                          segment_retry_us_ = clock_.MonotonicUs() + kSecondUs;
                          Log(LogLevel::kWarning, "The log cannot start its next segment: {}",
                              result.error().message);
                        }
                        Advance();
                        events_.changed();
                      });
}

void GroupCommit::Reserve(uint64_t asked) {
  const bool was_reserving = writer_.reserving();
  writer_.Reserve(PendingBytes(), asked);
  if (!was_reserving && writer_.reserving()) reserve_began_us_ = clock_.MonotonicUs();
}

void GroupCommit::SyncIfDue() {
  if (syncing_ || dead_) return;
  // A new segment can begin only when all older ones are durable.
  const bool older = !writer_.OnlyNewestUnsynced();
  if (written_ == synced_ && !older) return;
  if (older || WantsDisk() || stopped_) return BeginSync();
  if (options_.policy == SyncPolicy::kNever || sync_is_timed_) return;
  const int64_t left_us = sync_began_us_ + kSecondUs - clock_.MonotonicUs();
  if (left_us <= 0) return BeginSync();
  sync_is_timed_ = true;
  sync_timer_->Start((left_us + 999) / 1000);
}

void GroupCommit::BeginSync() {
  syncing_ = true;
  sync_began_us_ = clock_.MonotonicUs();
  writer_.Sync([this, up_to = written_](Result<void> result) { Synced(std::move(result), up_to); });
}

void GroupCommit::Synced(Result<void> result, uint64_t up_to) {
  EndSync();
  if (!result) return Fail(std::move(result).error());
  synced_ = std::max(synced_, up_to);
  Advance();
  events_.changed();
}

void GroupCommit::Fail(Error error) {
  dead_ = true;
  sync_timer_->Stop();
  retry_timer_->Stop();
  error.message +=
      ". Writes since the last fsync may be lost, so the replies that wait for them are not sent";
  if (stopped_) Stopped(tl::unexpected(error));
  events_.failed(error);
}

// Handling a full or failing disk

void GroupCommit::OnSpaceChanged() {
  if (writer_.full())
    Refuse(writer_.full_reason());
  else if (!write_error_)
    Accept();
  RecordAsked();
  Advance();
  events_.changed();
}

/// Resolves a pending request for log space, once the space has been reserved or denied.
void GroupCommit::RecordAsked() {
  if (asked_ == 0) return;
  if (const uint64_t denied = writer_.denied(); denied != 0) {
    denied_ = denied;
    denied_until_us_ = clock_.MonotonicUs() + kSecondUs;
  } else if (refusal_.empty() && !HasSpace(asked_ - kFramesBytes)) {
    return;  // The request arrived during a smaller reservation, so it must wait for the next one.
  }
  asked_ = 0;
}

void GroupCommit::Refuse(std::string reason) {
  if (refusal_.empty()) Log(LogLevel::kWarning, "Writes are refused: {}", reason);
  refusal_ = std::move(reason);
  retry_timer_->Start(kRetryMs);
}

void GroupCommit::Accept() {
  if (refusal_.empty()) return;
  Log(LogLevel::kNotice, "Writes are accepted again");
  refusal_.clear();
  retry_timer_->Stop();
}

void GroupCommit::Retry() {
  if (dead_ || refusal_.empty()) return;
  retry_timer_->Start(kRetryMs);
  if (write_error_ && !failed_.empty() && !writer_.busy()) {
    write_began_us_ = clock_.MonotonicUs();
    writer_.Write(std::exchange(failed_, {}), DiskFile::Then::kNothing,
                  [this](Result<void> result, WalBuffer::Parts parts) {
                    Written(std::move(result), std::move(parts), false);
                  });
  }
  Reserve(0);
}

bool GroupCommit::CanAccept(uint64_t bytes, LogUse use) const {
  if (refusal_.empty()) [[likely]]
    return true;
  return !write_error_ && HasSpace(bytes, use);
}

bool GroupCommit::HasSpace(uint64_t bytes, LogUse use) const {
  return PendingBytes() + bytes + kFramesBytes + options_.log.SpareBytes(use) <=
         writer_.FreeBytes();
}

LogSpace GroupCommit::ReserveSpace(uint64_t bytes) {
  if (dead_) return LogSpace::kYes;  // After a fatal log error, no reply is sent anyway.
  if (write_error_) return LogSpace::kNo;
  if (HasSpace(bytes)) return LogSpace::kYes;
  if (!refusal_.empty()) return LogSpace::kNo;
  const uint64_t record = bytes + kFramesBytes;
  if (record >= denied_ && clock_.MonotonicUs() < denied_until_us_) return LogSpace::kNo;
  asked_ = std::max(asked_, record);
  return LogSpace::kLater;
}

Result<void> GroupCommit::ClaimSpaceNow(uint64_t bytes) {
  if (dead_) return {};
  if (!refusal_.empty()) return cloakroom::Fail(Code::kRefused, "{}", refusal_);
  const Result<void> claimed = writer_.ClaimNow(PendingBytes() + bytes + kFramesBytes);
  return claimed ? claimed : cloakroom::Fail(Code::kRefused, "{}", claimed.error().message);
}

bool GroupCommit::IsOutOfSpace() const {
  if (refusal_.empty()) [[likely]]
    return false;
  return write_error_ == Code::kNoSpace ||
         (!pending_.empty() && pending_.size() + kWalFrameBytes > writer_.FreeBytes());
}

const std::string& GroupCommit::denied_reason() const {
  return refusal_.empty() ? writer_.denied_reason() : refusal_;
}

bool GroupCommit::Congested() const {
  // While writes are refused, no records accumulate, so reads need not be throttled.
  if (!refusal_.empty()) return false;
  const uint64_t waiting = PendingBytes();
  return waiting > options_.pending_bytes_max || waiting > writer_.FreeBytes();
}

// Stopping the log

void GroupCommit::Stop(std::function<void(Result<void> result)> done) {
  CHECK(!stopped_);
  stopped_ = std::move(done);
  is_closed_ = true;
  writer_.set_ends_early(false);
  // Use a timer, so that the callback is never invoked from within Stop.
  sync_timer_->Start(0);
}

void GroupCommit::StopIfDone() {
  if (!stopped_ || dead_ || writer_.busy() || syncing_) return;
  if (write_error_ || (!pending_.empty() && writer_.full())) {
    return Stopped(cloakroom::Fail(Code::kNoSpace, "{}", refusal_));
  }
  if (!pending_.empty() || written_ != synced_) return;
  if (marked_ < synced_ && writer_.FreeBytes() >= kWalFrameBytes) {
    // Writes a last marker, so that damage to the last records is recognised.
    WritePending(true);
    return;
  }
  Stopped({});
}

void GroupCommit::Stopped(Result<void> result) {
  dead_ = true;
  std::exchange(stopped_, nullptr)(std::move(result));
}

void GroupCommit::set_policy(SyncPolicy policy) {
  // Sync the records that replies are already waiting for, because the new policy might never do
  // so.
  if (options_.policy == SyncPolicy::kAlways) NeedDisk(appended_);
  options_.policy = policy;
  writer_.set_fill(FillFor(policy));
  SyncIfDue();
}

std::optional<int64_t> GroupCommit::SyncingSinceUs() const {
  return syncing_ ? std::optional(sync_began_us_) : std::nullopt;
}

std::optional<int64_t> GroupCommit::WaitingSinceUs() const {
  const int64_t since_us =
      std::min({syncing_ ? sync_began_us_ : INT64_MAX, writer_.busy() ? write_began_us_ : INT64_MAX,
                writer_.reserving() ? reserve_began_us_ : INT64_MAX});
  return since_us == INT64_MAX ? std::nullopt : std::optional(since_us);
}

bool GroupCommit::IsBlockedSince(int64_t time_us) const {
  if (options_.policy == SyncPolicy::kAlways || Congested())
    return WaitingSinceUs().value_or(time_us) < time_us;
  return writer_.busy() && write_began_us_ < time_us;
}

}  // namespace cloakroom
