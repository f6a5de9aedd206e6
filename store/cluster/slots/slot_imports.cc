#include "store/cluster/slots/slot_imports.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/slots/slot_plan.h"
#include "store/cluster/slots/take_state_op.h"
#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/restore_mark.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

constexpr size_t kQueueMax = 64;
constexpr int64_t kOwnerChangeUs = 1'000'000;
// Memory allocated outside the tables shows up in measurements within this time.
constexpr int64_t kMeasuredUs = 150'000;
// Two wall clocks are treated as equal if a message delay up to this long explains the difference.
constexpr TimeMs kSameOffsetMs = 50;

/// Imported data must be durable, because the sender then deletes its own durable copy.
AckLevel ImportLevel() {
  return InjectBug(Bug::kMovesBeforeSync) ? AckLevel::kReplicas : AckLevel::kSafe;
}

}  // namespace

SlotImports::SlotImports(const RpcContext& context, SlotSweeper& sweeper, Answer answer,
                         std::function<void()> whole_changed)
    : context_(context),
      sweeper_(sweeper),
      answer_(std::move(answer)),
      whole_changed_(std::move(whole_changed)) {
  shard_.keys().AddChangeObserver(*this);
}
SlotImports::~SlotImports() { shard_.keys().RemoveChangeObserver(*this); }

void SlotImports::OnTopologyChanged(const Topology& topology, ShardId shard, uint64_t epoch) {
  self_ = shard;
  epoch_ = epoch;
  has_slots_ = std::ranges::find(topology.slots, shard, &SlotRange::shard) != topology.slots.end();
  topology_.shards.clear();
  if (epoch != 0) topology_.shards = topology.shards;
  topology_.friend_slots = topology.friend_slots;
  std::erase_if(imports_, [this](const auto& each) {
    const TopologyShard* const from = topology_.FindShard(each.first);
    const bool has_ended = from == nullptr || each.second.attempt.to_epoch != epoch_ ||
                           from->transfer.to != self_ ||
                           from->transfer.number != each.second.attempt.number;
    if (has_ended) sweeper_.Add(each.second.slots);
    return has_ended;
  });
  CountSlots();
}

void SlotImports::CountSlots() {
  slots_.reset();
  for (const auto& [from, import] : imports_) slots_ |= import.slots;
}

/// Returns how many messages may be queued. Under a low memory limit, this depends on their size.
size_t SlotImports::QueueMax(const Import& import, const SlotsMessage& message) const {
  if (import.state == SlotsAnswer::State::kFull) return 1;
  if (!shard_.budget().limited()) return kQueueMax;
  const uint64_t bytes_max = shard_.budget().limit() / kFreePart / 2;
  return std::clamp<uint64_t>(bytes_max / (message.ops.size() + 1), 2, kQueueMax);
}

/// Whether `bytes` more fit in memory. Recently imported data also occupies log buffers, whose
/// memory is measured with a delay.
bool SlotImports::HasMemoryFor(size_t bytes) {
  if (!shard_.budget().limited()) return true;
  if (const int64_t span_us = clock_.MonotonicUs() - recent_us_; span_us > kMeasuredUs) {
    recent_bytes_ = {0, span_us > 2 * kMeasuredUs ? 0 : recent_bytes_[0]};
    recent_us_ += span_us;
  }
  const uint64_t unmeasured = recent_bytes_[0] + recent_bytes_[1];
  const MemoryBudget& budget = shard_.Measure();
  const bool has_capacity =
      budget.Available() >= 2 * bytes + unmeasured + budget.limit() / kFreePart;
  // Values arrive uncompressed, and may fit in memory only after compression.
  if (std::exchange(had_capacity_, has_capacity) && !has_capacity)
    shard_.keys().compressor().Hurry();
  return has_capacity;
}

void SlotImports::Take(NodeId from, const SlotsMessage& message) {
  const SlotAttempt& attempt = message.attempt;
  const TopologyShard* const sender = topology_.FindShard(attempt.from);
  const bool fits = sender != nullptr && epoch_ != 0 && attempt.to_epoch == epoch_ &&
                    sender->epoch == attempt.epoch && sender->transfer.to == self_ &&
                    sender->transfer.number == attempt.number;
  if (!fits) return;  // Either the sender or the receiver has an outdated topology.
  const auto [at, is_first] = imports_.try_emplace(attempt.from);
  Import& import = at->second;
  if (is_first || import.attempt < attempt) {
    SetWhole(import, false);
    import = Import();
    import.attempt = attempt;
    import.slots = SlotsOf(topology_, sender->transfer);
    CountSlots();
    sweeper_.Add(import.slots);
  }
  if (import.attempt != attempt) return;
  import.from = from;
  if (message.sequence > import.taken + import.queue.size()) import.hurries = message.hurries;
  if (message.sequence == import.taken + import.queue.size() + 1 &&
      import.queue.size() < QueueMax(import, message))
    import.queue.push_back(
        {std::string(message.ops), message.now, message.wall, message.goes_on, message.holds});
  else
    import.answers = true;  // Acknowledge a duplicate message again.
}

bool SlotImports::Step(std::optional<int64_t> until_us, bool has_replicas) {
  // A restore names each shard by a slot, which must not lead to another shard that it has yet to
  // open. That shard would also refuse the slot's clients.
  const bool may_write = (context_.may_write || InjectBug(Bug::kLogsWhilePaused)) &&
                         (imports_.empty() || !HasRestoreMark(shard_.keys()));
  bool more = false;
  for (auto& [shard, import] : imports_) {
    if (!import.queue.empty())
      import.behind = std::min(import.behind, shard_.now() - import.queue.back().now);
    // Data left by an earlier migration attempt must be deleted first.
    const bool ready = may_write && sweeper_.IsClean(import.slots) && !WaitsForAnother(shard);
    // Apply at least one message per sender, however short the time slice is.
    bool is_first = true;
    while (ready && !import.queue.empty() &&
           (import.hurries || (until_us && (is_first || clock_.MonotonicUs() < *until_us)))) {
      is_first = false;
      if (import.state != SlotsAnswer::State::kAnew && !Apply(import, import.queue.front())) break;
      import.queue.pop_front();
      ++import.taken;
      import.answers = true;
    }
    if (!import.queue.empty() && ready && import.state != SlotsAnswer::State::kFull) more = true;
    // Do not wait for replicas if the sending shard is being removed, because its nodes may be
    // needed as those replicas.
    if (has_replicas || topology_.FindShard(shard)->leaves) RecordSafe(import);
    if (!std::exchange(import.answers, false)) continue;
    DCHECK(import.safe <= import.taken);
    answer_(import.from,
            Encode(SlotsAnswer{import.attempt, import.state, import.taken, import.safe}));
  }
  return more;
}

/// A shard without slots imports policies from one sender at a time, because a second sender's
/// policies might be older.
bool SlotImports::WaitsForAnother(ShardId from) const {
  return !has_slots_ && imports_.at(from).taken == 0 &&
         std::ranges::any_of(imports_, [this](const auto& each) {
           const auto& [shard, import] = each;
           return import.taken > 0 && topology_.FindShard(shard)->epoch == import.attempt.epoch;
         });
}

bool SlotImports::IsWhole(ShardId from) const {
  const auto found = imports_.find(from);
  return found != imports_.end() && found->second.is_whole;
}

bool SlotImports::IsAboutToOwn(uint32_t slot) const {
  return std::ranges::any_of(imports_, [&](const auto& each) {
    const Import& import = each.second;
    return import.is_whole && import.slots[slot] &&
           clock_.MonotonicUs() - import.whole_since_us < kOwnerChangeUs;
  });
}

void SlotImports::SetWhole(Import& import, bool is_whole) {
  if (is_whole) import.whole_since_us = clock_.MonotonicUs();
  if (std::exchange(import.is_whole, is_whole) != is_whole) whole_changed_();
}

void SlotImports::RecordSafe(Import& import) {
  // The import starts over, so the sender must not take its earlier messages for safe.
  if (import.state == SlotsAnswer::State::kAnew) return;
  const uint64_t safe = shard_.Reached(ImportLevel());
  while (!import.records.empty() && import.records.front().second <= safe) {
    import.safe = import.records.front().first;
    import.records.pop_front();
    import.answers = true;
  }
}

/// Applies a message. Returns false if there is no memory or log space for it now.
bool SlotImports::Apply(Import& import, const Queued& message) {
  DCHECK(!shard_.following() && import.attempt.to_epoch == epoch_);
  if (message.goes_on) {
    import.begun += message.ops;
    return true;
  }
  const size_t bytes = import.begun.size() + message.ops.size();
  // Evict session history here, because the background sweep cannot keep up with incoming slots.
  constexpr size_t kRecordBytesMin = 64;
  if (shard_.budget().limited()) shard_.EvictOrdinaryHistory(2 * bytes, bytes / kRecordBytesMin);
  if (!HasMemoryFor(bytes) || !context_.MayLog(bytes)) {
    import.answers = import.answers || import.state != SlotsAnswer::State::kFull;
    import.state = SlotsAnswer::State::kFull;
    import.queue.resize(1);  // Drop the later messages to save memory. They will be resent.
    return false;
  }
  if (import.state == SlotsAnswer::State::kFull) import.state = SlotsAnswer::State::kOk;
  recent_bytes_[0] += bytes;
  shard_.OpenRecord();
  applies_ = true;
  const std::string whole =
      import.begun.empty() ? "" : std::exchange(import.begun, {}) + message.ops;
  const bool applied = ApplyOps(import, message, whole.empty() ? message.ops : whole);
  applies_ = false;
  SetWhole(import, applied && message.holds);
  shard_.CloseRecord();
  if (!applied) import.state = SlotsAnswer::State::kAnew;
  const SyncFor waiter = message.holds ? SyncFor::kReply : SyncFor::kBackground;
  import.records.emplace_back(import.taken + 1, context_.Await(ImportLevel(), waiter));
  return true;
}

/// Returns the offset to add to the sender's timestamps. The measured offset includes the lowest
/// message latency. If the wall clocks agree, they give the exact offset instead, so that clients
/// see unchanged times.
TimeMs SlotImports::ShiftOf(const Import& import, const Queued& message) const {
  if (InjectBug(Bug::kSendsAbsoluteTimes)) return 0;
  const TimeMs by_wall = FromWall(message.wall, shard_.wall_offset_ms()) - message.now;
  const TimeMs way = import.behind - by_wall;
  return way >= -1 && way <= kSameOffsetMs ? by_wall : import.behind;
}

bool SlotImports::ApplyOps(const Import& import, const Queued& message, std::string_view ops) {
  const TimeMs shift = ShiftOf(import, message);
  const SlotSet others = slots_ & ~import.slots;
  OpReader reader(ops);
  for (Op op; reader.Next(op);)
    if (DisplacesTwin(context_.sessions(), shard_.now(), others, op, message.now + shift) ||
        !ApplyOp(import, op, shift))
      return false;
  return reader.ok();
}

/// Applies an op after converting its timestamps to this shard's clock. Returns false if the op
/// conflicts with the local state, which means that something besides the sender has changed it.
bool SlotImports::ApplyOp(const Import& import, const Op& op, TimeMs shift) {
  // A shard that owns slots receives policies directly from clients, so its policy may be newer.
  if (op.kind == kOpSessionPolicy && has_slots_) return true;
  if (op.kind == kOpSessionDatabase && has_slots_) {
    const Namespace* const ns = context_.sessions().FindNamespace(op.key);
    if (ns != nullptr && IsDecided(ns->binding)) return true;
  }
  batch_.Clear();
  if (!TakeStateOp(std::as_const(shard_).keys(), shard_.now(), import.slots, op, shift, batch_))
    return false;
  if (!batch_.empty()) shard_.Commit(batch_);
  return true;
}

// Local changes to slots being imported. Clients cannot use these slots yet, but flushes,
// revocations and evictions still affect them.

void SlotImports::Spoil(uint32_t slot) {
  for (auto& [from, import] : imports_) {
    if (!import.slots[slot]) continue;
    import.state = SlotsAnswer::State::kAnew;
    import.answers = true;
  }
}

void SlotImports::SpoilAll() {
  for (auto& [from, import] : imports_) {
    import.state = SlotsAnswer::State::kAnew;
    import.answers = true;
  }
}

void SlotImports::WillApply(const Op& op) {
  if (applies_ || imports_.empty() || sweeper_.steps()) return;
  if (op.kind == OpKind::kFlushDb || op.kind == OpKind::kFlushAll || op.kind == OpKind::kSwapDb ||
      op.kind == kOpSessionMarkNamespace)
    return SpoilAll();
  // Other session ops affect imported slots only by ending sessions, which SessionEnded handles.
  if (op.key.empty() || (op.ForSessions() && op.kind != kOpSessionPlace)) return;
  const uint32_t slot =
      op.ForSessions() ? SessionKey::FromBytes(op.key).slot() : SlotIn(op.db, SlotOf(op.key));
  if (slots_[slot]) Spoil(slot);
}

void SlotImports::SessionEnded(const SessionKey& key) {
  if (!applies_ && !sweeper_.steps() && slots_[key.slot()]) Spoil(key.slot());
}

}  // namespace cloakroom
