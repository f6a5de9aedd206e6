// What a replica holds back for replica-apply-delay, and how it becomes a primary without all of
// it.

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "store/base/log.h"
#include "store/op/op_reader.h"
#include "store/op/session_op.h"
#include "store/replication/replication.h"

namespace cloakroom {
namespace {

constexpr int64_t kOpenRetryUs = 1'000'000;  // after the disk has refused
constexpr TimeMs kDueMs = 100;               // wait until due records are applied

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

std::string Replication::DelayDirectory() const {
  return persistence_->options().directory + "/delayed";
}

/// Opens the delayed records of the last process at a start, if its state is `known` to be the one
/// that was loaded. If the node follows no primary now, sets them aside.
Result<void> Replication::ResumeDelayed(bool known, bool follows) {
  if (!persistence_->options().keeps()) return {};  // the directory may belong to other processes
  const Result<std::vector<std::string>> files = env_.disk->ListNow(DelayDirectory());
  if (!files || files->empty()) return {};
  TRY_VOID(OpenDelayed(known));
  return follows ? Result<void>() : SetDelayedAside();
}

Result<void> Replication::OpenDelayed(bool resume) {
  TRY_VOID(persistence_->Claim());
  TRY(delayed_,
      DelayedRecords::Open({env_.clock, env_.random, env_.scheduler, *env_.disk}, DelayDirectory(),
                           shard_.newest(), resume, [this] { events_.wake(); }));
  return {};
}

/// Whether the next records must be delayed.
bool Replication::DelaysRecords() const {
  return options_.apply_delay_ms > 0 && env_.disk != nullptr && persistence_ != nullptr;
}

/// Whether the link may be read. If not, the next records wait at the primary.
bool Replication::CanTakeRecords() {
  if (promoting_) return false;
  if (syncing_ || link_->found_redis()) return true;
  if (delayed_ != nullptr) return delayed_->CanTake();
  if (!shard_.HasLogRoom(0) || shard_.Congested()) return false;
  if (!DelaysRecords()) return true;
  const int64_t now_us = env_.clock.MonotonicUs();
  if (now_us < delay_retry_us_) return false;
  const Result<void> opened = OpenDelayed(false);
  if (opened) return true;
  Log(LogLevel::kWarning, "Records cannot be held back, and are not taken: {}",
      opened.error().message);
  delay_retry_us_ = now_us + kOpenRetryUs;
  return false;
}

void Replication::DelayRecord(const RecordHeader& header, std::string_view ops) {
  delayed_->Append(header, ops);
  if (ops.empty() || !IsFlush(static_cast<OpKind>(ops.front()))) return;
  Log(LogLevel::kWarning,
      "Record {} empties a database or an application; it is applied here in {} s. PROMOTE UNTIL "
      "FLUSH makes this a primary without it",
      header.sequence, options_.apply_delay_ms / 1000);
}

bool Replication::IsDue(const DelayedRecords::Record& record) const {
  // Without a delay, it must not matter that clocks differ.
  if (!promoting_)
    return options_.apply_delay_ms == 0 ||
           record.header.time_ms + options_.apply_delay_ms <= shard_.now();
  if (promoting_->sequence && record.header.sequence > *promoting_->sequence) return false;
  if (promoting_->time_ms && record.header.time_ms > *promoting_->time_ms) return false;
  return !promoting_->before_flush || !HasFlush(record.ops);
}

/// Applies what is due, for about `slice_us`. True: there is more.
bool Replication::StepDelayed(int64_t slice_us) {
  if (delayed_ == nullptr || syncing_) return false;
  delayed_->EndTurn();
  if (delayed_->failure()) {
    Log(LogLevel::kWarning, "Records that were held back are lost here, the primary has them: {}",
        delayed_->failure()->message);
    StopPromoting();
    DropDelayed("they cannot be read");
    link_->Disconnect("it is asked again for what was held back");
    return false;
  }
  const int64_t until_us = env_.clock.MonotonicUs() + slice_us;
  const DelayedRecords::Record* record = delayed_->Next();
  while (record != nullptr && IsDue(*record)) {
    if (!shard_.HasLogRoom(0) || shard_.Congested()) return false;
    shard_.Follow(record->header, record->ops);
    delayed_->Pop();
    if (env_.clock.MonotonicUs() >= until_us) return true;
    record = delayed_->Next();
  }
  const bool stands = record != nullptr || delayed_->empty();
  if (promoting_) {
    if (stands && delayed_->Sync()) EndPromotion();
    return false;
  }
  if (delayed_->empty() && options_.apply_delay_ms == 0) {
    DropDelayed("");
    return false;
  }
  delayed_->Forget(shard_.has_journal() ? shard_.Reached(AckLevel::kDisk)
                                        : shard_.newest().sequence);
  return false;
}

Result<bool> Replication::PromoteAt(const PromotionPoint& wanted) {
  const WallOffsets& offsets = shard_.clock().offsets();
  PromotionPoint point = wanted;
  if (point.time_ms) point.time_ms = offsets.LastAt(*point.time_ms);
  if (link_ == nullptr || syncing_ || delayed_ == nullptr || delayed_->empty()) {
    if (point.before_flush)
      return Fail(Code::kUnavailable, "no flush is held back here, so none can be left out");
    TRY_VOID(Promote());
    return true;
  }
  const RecordHeader applied = shard_.newest();
  if (point.sequence && (*point.sequence < applied.sequence || *point.sequence > newest().sequence))
    return Fail(Code::kOutOfRange,
                "record {} cannot be the last: {} is applied, {} the newest here", *point.sequence,
                applied.sequence, newest().sequence);
  if (point.time_ms && *point.time_ms < applied.time_ms)
    return Fail(Code::kOutOfRange, "what is applied is of {} unix ms already",
                applied.time_ms + offsets.At(applied.time_ms));
  promoting_ = point;
  events_.wake();
  return false;
}

/// Called when all records are applied that PromoteAt was asked to apply.
void Replication::EndPromotion() {
  Result<void> done = SetDelayedAside();
  if (done) done = Promote();
  if (!done) Log(LogLevel::kWarning, "This node was not promoted: {}", done.error().message);
  StopPromoting();
}

/// Ends PromoteAt, with or without success. Whoever waits for it is notified.
void Replication::StopPromoting() {
  if (std::exchange(promoting_, std::nullopt) && events_.promoted) events_.promoted();
}

/// Moves the delayed records to a directory of their own, for a person. They stay segments of a
/// log.
Result<void> Replication::SetDelayedAside() {
  if (delayed_ == nullptr) return {};
  const uint64_t first = shard_.newest().sequence + 1;
  const uint64_t last = delayed_->newest().sequence;
  if (first > last) {
    DropDelayed("");
    return {};
  }
  const std::string to = diverged_.FreeDirectory(first, last);
  delayed_.reset();
  if (Result<void> moved = DelayedRecords::Move(*env_.disk, DelayDirectory(), to); !moved) {
    static_cast<void>(OpenDelayed(true));  // they stay delayed
    return moved;
  }
  diverged_.set_kept(to);
  Log(LogLevel::kWarning,
      "Records {} to {} were held back and are not applied: they are kept in {}", first, last, to);
  return {};
}

void Replication::DropDelayed(std::string_view reason) {
  if (delayed_ == nullptr) return;
  const uint64_t first = shard_.newest().sequence + 1;
  const uint64_t last = delayed_->newest().sequence;
  delayed_.reset();
  if (first <= last)
    Log(LogLevel::kWarning, "Records {} to {}, held back until now, are given up: {}", first, last,
        reason);
  if (const auto removed = DelayedRecords::Remove(*env_.disk, DelayDirectory()); !removed)
    Log(LogLevel::kWarning, "{}", removed.error().message);
}

/// Delays a full sync for as long as a record. The image may contain the very mistake that the
/// delay protects from. An empty node has nothing to protect, and need not wait.
Result<void> Replication::DelayFullSync() {
  if (syncing_ || options_.apply_delay_ms == 0) return {};
  if (newest().sequence == shard_.newest().sequence && !IsWorthKeeping(shard_.keys(), shard_.now()))
    return {};
  const int64_t now_us = env_.clock.MonotonicUs();
  if (sync_wanted_us_ == 0) sync_wanted_us_ = now_us;
  const TimeMs left_ms = options_.apply_delay_ms - (now_us - sync_wanted_us_) / 1000;
  if (left_ms <= 0) return {};
  link_->Defer(left_ms);
  return Fail(Code::kUnavailable,
              "the primary can only send an image, which is taken in {} s: replica-apply-delay",
              (left_ms + 999) / 1000);
}

/// Delays a full sync until all due records are applied. Then they are part of the old state, of
/// which a copy is kept.
Result<void> Replication::AwaitDue() {
  if (syncing_ || delayed_ == nullptr || delayed_->empty()) return {};
  const DelayedRecords::Record* const next = delayed_->Next();
  if (next != nullptr && !IsDue(*next)) return {};
  link_->Defer(kDueMs);
  return Fail(Code::kUnavailable,
              "the primary can only send an image: what is held back and due is applied first");
}

TimeMs Replication::LagMs() const {
  if (link_ == nullptr) return 0;
  const TimeMs behind_ms = (env_.clock.MonotonicUs() - link_->caught_up_us()) / 1000;
  if (delayed_ == nullptr || delayed_->empty()) return behind_ms;
  const RecordHeader applied = shard_.newest();
  const TimeMs age_ms =
      applied.sequence == 0 ? options_.apply_delay_ms : shard_.now() - applied.time_ms;
  return std::max(behind_ms, age_ms);
}

}  // namespace cloakroom
