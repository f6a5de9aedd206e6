#include "store/cluster/slots/slot_export.h"

#include <algorithm>
#include <utility>

#include "store/base/allocation_size.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr size_t kPieceBytesMax = size_t{128} << 10;  // the maximum payload of one message
constexpr size_t kUnderWayMax = 16;                   // the maximum number of messages in flight
// Slots are blocked for the handover once at most this many changes remain to be sent.
constexpr size_t kFewChanges = 256;
// A backlog of this many changes during the scan speeds up the migration.
constexpr size_t kManyChanges = 100'000;
constexpr int64_t kHasteUs = 250'000;  // the interval between increases in migration speed
constexpr int64_t kHasteMax = 4;
constexpr int64_t kRepeatUs = 300'000;
// The first message is dropped if it overtakes the topology that announces the transfer.
constexpr int64_t kFirstRepeatUs = 10'000;
// Blocking slots for a handover includes an fsync. The time limit doubles after each timeout, so
// that the handover eventually succeeds on a slow disk.
constexpr int64_t kHoldFirstUs = 300'000;
constexpr int64_t kHoldMaxUs = 16 * kHoldFirstUs;
constexpr int64_t kHoldAgainUs = 1'000'000;

/// The list of unsent changes does not count toward maxmemory, so it gets only a share of that.
size_t ChangesBytesMax(const MemoryBudget& budget) {
  constexpr size_t kBytesMin = size_t{2} << 20;
  if (!budget.limited()) return LiveCopier::kChangesBytesMax;
  return std::clamp<size_t>(budget.limit() / 16, kBytesMin, LiveCopier::kChangesBytesMax);
}

}  // namespace

SlotExport::SlotExport(const RpcContext& context, const Options& options, Send send)
    : context_(context),
      options_(options),
      send_(std::move(send)),
      sender_(shard_.keys(), options_.slots, options.hash_seed, options.with_policies,
              ChangesBytesMax(shard_.budget())),
      first_repeat_us_(kFirstRepeatUs),
      hold_max_us_(kHoldFirstUs),
      last_contact_us_(clock_.MonotonicUs()) {}

bool SlotExport::Step(int64_t slice_us, FunctionRef<bool()> may_hold, MovePace& pace) {
  const int64_t began_us = clock_.MonotonicUs();
  if (!sent_.empty() && began_us - last_contact_us_ > kRepeatUs) SendAgain();
  if (!sent_.empty() && first_repeat_us_ != 0 && began_us - last_contact_us_ > first_repeat_us_) {
    first_repeat_us_ *= 2;
    send_(sent_.front().payload);
  }
  if (!behind_us_ && (sender_.walked() || sender_.waiting() > kManyChanges)) behind_us_ = began_us;
  if (behind_us_)
    haste_ = static_cast<int>(std::min((began_us - *behind_us_) / kHasteUs, kHasteMax));
  bool more = true;
  do {
    HoldOrRelease(may_hold);
    more = sent_.size() < kUnderWayMax && (holds_ || pace.MaySend()) && SendNext(pace);
  } while (more && clock_.MonotonicUs() - began_us < (slice_us << haste_));
  return more;
}

size_t SlotExport::BufferBytes() const {
  size_t bytes = sender_.waiting_bytes() + batch_.bytes().capacity();
  for (const Sent& each : sent_) bytes += AllocationSize(each.payload.capacity());
  return bytes;
}

/// Returns how many changes may remain unsent when the slots are blocked. The limit grows, because
/// a longer pause is better than a migration that never finishes.
size_t SlotExport::FewChanges() const { return kFewChanges << (3 * haste_ / 2); }

/// Blocks the slots once few changes remain, and unblocks them if the handover takes too long.
void SlotExport::HoldOrRelease(FunctionRef<bool()> may_hold) {
  DCHECK(holds_ || !committed_);  // The slots stay blocked until the handover is decided.
  const int64_t now_us = clock_.MonotonicUs();
  if (!holds_) {
    // Do not block clients while the receiving shard lacks the replicas to finish the handover.
    const bool keeps_up = IsStillSafe() && last_ > 0 && unsent_.empty();
    const bool few = sender_.walked() && sender_.waiting() <= FewChanges();
    if (!few || !keeps_up || now_us < held_us_ || shard_.keys().sessions().IsFreeingRevoked() ||
        !may_hold())
      return;
    holds_ = true;
    held_us_ = now_us;
    sender_.Finish();
    // The receiver's reply to the last piece confirms that it had all data while the slots were
    // blocked.
    filled_ = shard_.now();
    return SendPiece();
  }
  if (committed_ || now_us - held_us_ < hold_max_us_) return;
  holds_ = is_complete_ = false;
  hold_max_us_ = std::min(2 * hold_max_us_, kHoldMaxUs);
  held_us_ = now_us + kHoldAgainUs;
  sender_.Resume();
}

/// Whether the data sent so far is durable on both shards. One record, such as a login, may change
/// two slots. If this shard lost the record after one slot migrated, half the change would survive.
bool SlotExport::IsStillSafe() const {
  return safe_ >= awaited_ && shard_.HasReached(AckLevel::kSafe, record_);
}

bool SlotExport::is_safe() const {
  return holds_ && !has_failed() && IsStillSafe() && unsent_.empty() &&
         (sender_.IsCaughtUp() || InjectBug(Bug::kDropsLastChanges));
}

bool SlotExport::SendNext(MovePace& pace) {
  if (unsent_.empty()) {
    if (sender_.is_void() || (holds_ && InjectBug(Bug::kDropsLastChanges))) return false;
    // Let a few changes accumulate until the receiver has caught up, so that the handover can
    // start.
    const size_t gathered = !holds_ && !IsStillSafe() ? FewChanges() : 0;
    if (sender_.walked() && sender_.waiting() <= gathered && last_ > 0) return false;
    batch_.Clear();
    filled_ = shard_.now();
    sender_.Fill(filled_, pace.message_bytes(), batch_);
    unsent_ = batch_.bytes();
  }
  SendPiece();
  pace.Sent(sent_.back().payload.size());
  return true;
}

void SlotExport::SendPiece() {
  const std::string_view piece = unsent_.substr(0, kPieceBytesMax);
  unsent_.remove_prefix(piece.size());
  sent_bytes_ += piece.size();
  // Restart the timeout, because the receiver had no message to acknowledge until now.
  if (sent_.empty()) last_contact_us_ = clock_.MonotonicUs();
  ++last_;
  // Do not wait for changes made after the copy is complete. Expiry and eviction continue in
  // blocked slots, and would delay the handover forever.
  if (!is_complete_) {
    awaited_ = last_;
    const SyncFor waiter = holds_ ? SyncFor::kReply : SyncFor::kBackground;
    record_ = sender_.walked() ? context_.Await(AckLevel::kSafe, waiter) : shard_.last_change();
    is_complete_ = holds_ && unsent_.empty() && sender_.IsCaughtUp();
  }
  sent_.push_back({last_, Encode(SlotsMessage{.attempt = options_.attempt,
                                              .sequence = last_,
                                              .now = filled_,
                                              .ops = piece,
                                              .wall = ToWall(filled_, shard_.wall_offset_ms()),
                                              .goes_on = !unsent_.empty(),
                                              .hurries = holds_ || haste_ > 0,
                                              .holds = holds_})});
  send_(sent_.back().payload);
}

void SlotExport::SendAgain() {
  last_contact_us_ = clock_.MonotonicUs();
  for (const Sent& each : sent_) send_(each.payload);
}

void SlotExport::Answered(const SlotsAnswer& answer) {
  if (answer.attempt != options_.attempt || committed_) return;
  first_repeat_us_ = 0;
  full_ = answer.state == SlotsAnswer::State::kFull;
  if (answer.state == SlotsAnswer::State::kAnew) failed_ = true;
  if (answer.safe > safe_) last_contact_us_ = clock_.MonotonicUs();
  safe_ = std::max(safe_, InjectBug(Bug::kMovesBeforeCopiesHaveIt) ? answer.taken : answer.safe);
  // An acknowledgement may be lost, so the newest message is resent until it is confirmed durable.
  const uint64_t done = safe_ < last_ ? std::min(answer.taken, last_ - 1) : answer.taken;
  while (!sent_.empty() && sent_.front().sequence <= done) {
    sent_.pop_front();
    last_contact_us_ = clock_.MonotonicUs();
  }
}

}  // namespace cloakroom
