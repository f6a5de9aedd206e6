#include "store/replication/apply_delay.h"

#include <utility>
#include <vector>

#include "store/base/log.h"
#include "store/op/op_reader.h"
#include "store/op/session_op.h"

namespace cloakroom {
namespace {

constexpr int64_t kOpenRetryUs = 1'000'000;  // the retry delay after a disk error
constexpr TimeMs kDueMs = 100;               // the time allowed for applying records that are due

/// Whether an op empties a database or a namespace.
bool IsFlush(OpKind kind) {
  return kind == OpKind::kFlushDb || kind == OpKind::kFlushAll || kind == kOpSessionMarkNamespace;
}

bool HasFlush(std::string_view ops) {
  OpReader reader(ops);
  for (Op op; reader.Next(op);)
    if (IsFlush(op.kind)) return true;
  return false;
}

}  // namespace

ApplyDelay::ApplyDelay(const Env& env, Shard& shard, Persistence* persistence,
                       DivergedStates& diverged, std::function<void()> wake)
    : env_(env),
      shard_(shard),
      persistence_(persistence),
      diverged_(diverged),
      wake_(std::move(wake)) {}

bool ApplyDelay::SetDelay(TimeMs delay_ms) {
  const bool is_shorter = delay_ms < delay_ms_;
  delay_ms_ = delay_ms;
  return is_shorter && sync_wanted_us_ != 0;
}

bool ApplyDelay::DelaysRecords() const {
  return delay_ms_ > 0 && env_.disk != nullptr && persistence_ != nullptr;
}

std::string ApplyDelay::Directory() const { return persistence_->options().directory + "/delayed"; }

Result<void> ApplyDelay::Resume(bool known, bool follows) {
  if (env_.disk == nullptr || persistence_ == nullptr) return {};
  // Without persistence, the directory may belong to other processes.
  if (!persistence_->options().keeps()) return {};
  const Result<std::vector<std::string>> files = env_.disk->ListNow(Directory());
  if (!files || files->empty()) return {};
  TRY_VOID(Open(known));
  return follows ? Result<void>() : SetAside();
}

Result<void> ApplyDelay::Open(bool resume) {
  TRY_VOID(persistence_->Claim());
  TRY(records_, DelayedRecords::Open({env_.clock, env_.random, env_.scheduler, *env_.disk},
                                     Directory(), shard_.newest(), resume, wake_));
  return {};
}

TimeMs ApplyDelay::AgeMs() const {
  const RecordHeader applied = shard_.newest();
  return applied.sequence == 0 ? delay_ms_ : shard_.now() - applied.time_ms;
}

// Applying delayed records

/// A replica cannot skip a record, so on a full disk it uses the reserve for logouts for all of
/// them. It takes none that it cannot write, because its reads would wait for that one.
bool ApplyDelay::ShardHasCapacity(uint64_t bytes) {
  Durability& durability = shard_.durability();
  return !durability.Congested() && (shard_.HasLogSpace(bytes, LogUse::kLogout) ||
                                     durability.ReserveLogSpace(bytes) == LogSpace::kYes);
}

bool ApplyDelay::CanTake(uint64_t bytes) {
  if (records_ != nullptr) return records_->CanTake();
  if (!ShardHasCapacity(bytes)) return false;
  if (!DelaysRecords()) return true;
  const int64_t now_us = env_.clock.MonotonicUs();
  if (now_us < open_retry_us_) return false;
  const Result<void> opened = Open(false);
  if (opened) return true;
  Log(LogLevel::kWarning, "Cannot store delayed records, so they are not accepted: {}",
      opened.error().message);
  open_retry_us_ = now_us + kOpenRetryUs;
  return false;
}

void ApplyDelay::Take(const RecordHeader& header, std::string_view ops) {
  if (records_ == nullptr) return shard_.Follow(header, ops);
  records_->Append(header, ops);
  if (ops.empty() || !IsFlush(static_cast<OpKind>(ops.front()))) return;
  Log(LogLevel::kWarning,
      "Record {} flushes a database or namespace, and will be applied in {} s. Run PROMOTE UNTIL "
      "FLUSH to promote this replica without applying it",
      header.sequence, delay_ms_ / 1000);
}

bool ApplyDelay::IsDue(const DelayedRecords::Record& record) const {
  // With no delay configured, records are due immediately, regardless of clock skew.
  if (!promotion_) return delay_ms_ == 0 || record.header.time_ms + delay_ms_ <= shard_.now();
  const PromotionPoint& point = promotion_->point;
  if (point.sequence && record.header.sequence > *point.sequence) return false;
  if (point.time_ms && record.header.time_ms > *point.time_ms) return false;
  return !point.before_flush || !HasFlush(record.ops);
}

bool ApplyDelay::Step(ReplicaLink& link, int64_t slice_us) {
  if (records_ == nullptr) return false;
  records_->EndIteration();
  if (const std::optional<Error>& failure = records_->failure()) {
    Log(LogLevel::kWarning,
        "Delayed records were lost on this replica, but the primary still has them: {}",
        failure->message);
    StopPromoting();
    Drop("they cannot be read");
    link.Disconnect("requesting the delayed records again");
    return false;
  }
  const int64_t until_us = env_.clock.MonotonicUs() + slice_us;
  const DelayedRecords::Record* record = records_->Next();
  while (record != nullptr && IsDue(*record)) {
    if (!ShardHasCapacity(record->ops.size())) return false;
    shard_.Follow(record->header, record->ops);
    records_->Pop();
    if (env_.clock.MonotonicUs() >= until_us) return true;
    record = records_->Next();
  }
  const bool stands = record != nullptr || records_->empty();
  if (promotion_) {
    if (stands && records_->Sync()) EndPromotion(*promotion_);
    return false;
  }
  if (records_->empty() && delay_ms_ == 0) {
    Drop("");
    return false;
  }
  records_->Forget(shard_.durability().has_journal() ? shard_.Reached(AckLevel::kDisk)
                                                     : shard_.newest().sequence);
  return false;
}

Result<void> ApplyDelay::SetAside() {
  if (records_ == nullptr) return {};
  const uint64_t first = shard_.newest().sequence + 1;
  const uint64_t last = records_->newest().sequence;
  if (first > last) {
    Drop("");
    return {};
  }
  const std::string to = diverged_.FreeDirectory(first, last);
  records_.reset();
  if (Result<void> moved = DelayedRecords::Move(*env_.disk, Directory(), to); !moved) {
    static_cast<void>(Open(true));  // Reopen the queue, so that the records stay delayed.
    return moved;
  }
  diverged_.set_kept(to);
  Log(LogLevel::kWarning, "Delayed records {} to {} were not applied, and are kept in {}", first,
      last, to);
  return {};
}

void ApplyDelay::Drop(std::string_view reason) {
  if (records_ == nullptr) return;
  const uint64_t first = shard_.newest().sequence + 1;
  const uint64_t last = records_->newest().sequence;
  records_.reset();
  if (first <= last)
    Log(LogLevel::kWarning, "Discarding delayed records {} to {}: {}", first, last, reason);
  if (const auto removed = DelayedRecords::Remove(*env_.disk, Directory()); !removed)
    Log(LogLevel::kWarning, "{}", removed.error().message);
}

// Delaying a full resync

/// How much longer a full resync must wait. The snapshot may contain the very mistake that the
/// delay protects from. An empty node has nothing to protect, and need not wait.
TimeMs ApplyDelay::SyncWaitMs() {
  if (delay_ms_ == 0) return 0;
  if (newest().sequence == shard_.newest().sequence && !IsWorthKeeping(shard_.keys(), shard_.now()))
    return 0;
  const int64_t now_us = env_.clock.MonotonicUs();
  if (sync_wanted_us_ == 0) sync_wanted_us_ = now_us;
  return delay_ms_ - (now_us - sync_wanted_us_) / 1000;
}

Result<void> ApplyDelay::DelayFullSync(ReplicaLink& link) {
  if (const TimeMs left_ms = SyncWaitMs(); left_ms > 0) {
    link.Defer(left_ms);
    return Fail(
        Code::kUnavailable,
        "the primary can only send a snapshot, which will be accepted in {} s: replica-apply-delay",
        (left_ms + 999) / 1000);
  }
  // Apply due records first, so that the copy saved before the full resync includes them.
  if (!holds_records()) return {};
  const DelayedRecords::Record* const next = records_->Next();
  if (next != nullptr && !IsDue(*next)) return {};
  link.Defer(kDueMs);
  return Fail(
      Code::kUnavailable,
      "the primary can only send a snapshot: delayed records that are due are applied first");
}

Result<void> ApplyDelay::EndFullSync() {
  ResetSyncTimer();
  return DelaysRecords() ? Open(false) : Result<void>();
}

// Promoting a delayed replica

Result<void> ApplyDelay::BeginPromotion(Promotion promotion) {
  const WallOffsets& offsets = shard_.clock().offsets();
  PromotionPoint& point = promotion.point;
  if (point.time_ms) point.time_ms = offsets.LastAt(*point.time_ms);
  const RecordHeader applied = shard_.newest();
  if (point.sequence && (*point.sequence < applied.sequence || *point.sequence > newest().sequence))
    return Fail(Code::kOutOfRange,
                "cannot stop at record {}: {} is already applied, and {} is the newest here",
                *point.sequence, applied.sequence, newest().sequence);
  if (point.time_ms && *point.time_ms < applied.time_ms)
    return Fail(Code::kOutOfRange, "records up to unix time {} ms are already applied",
                applied.time_ms + offsets.At(applied.time_ms));
  promotion_ = std::move(promotion);
  wake_();
  return {};
}

/// Called once all records up to the promotion point have been applied.
void ApplyDelay::EndPromotion(const Promotion& promotion) {
  // Copy the callback, because calling it destroys `promotion`.
  const auto promote = promotion.promote;
  Result<void> done = SetAside();
  if (done) done = promote();
  if (!done) Log(LogLevel::kWarning, "This node was not promoted: {}", done.error().message);
  StopPromoting();
}

void ApplyDelay::StopPromoting() {
  if (const auto promotion = std::exchange(promotion_, std::nullopt)) promotion->ended();
}

}  // namespace cloakroom
