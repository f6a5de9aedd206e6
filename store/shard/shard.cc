#include "store/shard/shard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/restore_mark.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "store/wal/group_commit.h"

namespace cloakroom {
namespace {

// On an idle shard, an empty record is logged at this interval to advance the log's time.
constexpr TimeMs kIdleTimeMs = 1000;
// After the wall clock is set back, clients may send deadlines based on the old time for this long.
constexpr TimeMs kSetBackMs = 60'000;
// A buffer that a huge transaction or a restore has grown beyond this size is freed after use.
constexpr size_t kKeepBytesMax = 128 << 10;
// How long memory stays reserved for a waiting command that is not retried.
constexpr TimeMs kPromiseMs = 100;
// The size of the ops that one eviction logs, unless its key is large.
constexpr size_t kEndBytes = 256;
// Values are decompressed permanently only while 1/N of the memory limit stays free for writes.
constexpr uint64_t kLimitsAReserve = 32;
// A primary evicts ordinary session history to keep 1/N of the memory limit free. Writes then
// rarely wait for an eviction, and replicas with the same limit rarely drop records on their own.
constexpr uint64_t kFreeOfHistoryPart = 64;
// Session history may temporarily exceed the memory limit by 1/N: see EvictHistoryLocally.
constexpr uint64_t kHistoryExcessPart = 8;
constexpr size_t kHistoryBytesPerUnit = 256;
// The sweep budget that a replica spends on each record it applies.
constexpr size_t kFollowUnitsMin = 8;
constexpr size_t kFollowBytesPerUnit = 16;
// A write of at least this size that cannot fit is refused before it evicts anything.
constexpr size_t kLargeWriteBytes = 64 << 10;

uint64_t RandomSecret(Random& random) {
  uint64_t secret = 0;
  random.Fill(&secret, sizeof secret);
  return secret;
}

/// Whether the pending `ops` change a session other than by extending it or recording its device. A
/// replica can safely lag on those two changes, because it forwards a read if the session is due
/// for extension or the device cookie is unknown.
bool ChangesSessions(const SessionSpace& sessions, std::string_view ops, TimeMs now) {
  OpReader reader(ops);
  std::vector<std::string_view> strings;
  for (Op op; reader.Next(op);) {
    SessionSlideOp slide;
    SessionMergeOp merge;
    const bool extends = op.kind == kOpSessionSlide && Decode(op, slide) &&
                         sessions.Find(slide.key, now).view.idle_ms == slide.idle_ms;
    const bool sets_device =
        op.kind == kOpSessionMerge && Decode(op, merge, strings) && merge.sets_device();
    if ((op.ForSessions() && !extends && !sets_device) || op.kind == OpKind::kFlushAll) return true;
  }
  return false;
}

/// Whether entries that have expired by `time` may still be in memory.
bool HasExpired(const Keyspace& keys, TimeMs time) {
  const TimeMs due = keys.NextDue();
  return due != kNoDeadline && due <= time;
}

}  // namespace

Shard::Shard(Clock& clock, Random& random, const Options& options)
    : machine_clock_(clock),
      clock_(clock),
      log_(options.backlog_bytes_max),
      keys_(options.databases, RandomSecret(random)),
      evictor_(keys_, budgets_, clock, random.Next()) {
  BeginIteration();
}
Shard::~Shard() = default;

void Shard::BeginIteration() {
  CHECK(!open_);
  evictor_.BeginIteration();
  if (budgets_.limited()) OffsetGrowth();
  clock_.Read(log_.last_time());
}

TimeMs Shard::largest_wall_offset_ms() const {
  return clock_.offsets().LargestFrom(now() - kSetBackMs);
}

// Committing changes

RecordHeader Shard::NextHeader() const {
  return {.sequence = log_.last() + 1,
          .epoch = epoch_,
          .time_ms = time_held_ ? log_.last_time() : clock_.now()};
}

inline void Shard::Write(const RecordHeader& header, std::string_view ops, std::string* owner) {
  log_.Append(header, ops);
  if (GroupCommit* const journal = durability_.journal()) journal->Append(header, ops, owner);
  if (!ops.empty()) last_change_ = header.sequence;
}

/// This function is the only place where a primary creates log records. For `owner`, see
/// GroupCommit::Append.
inline void Shard::Append(const RecordHeader& header, std::string_view ops, std::string* owner) {
  if (header.sequence == 1) [[unlikely]]
    return Write(header, Beginning().append(ops));
  Write(header, ops, owner);
}

/// Returns the ops to prepend to the first record, so that replaying the whole log starts with the
/// same default policy as this node.
std::string Shard::Beginning() const {
  const SessionPolicy& policy = keys_.sessions().PolicyOf(nullptr);
  WriteBatch batch;
  if (policy != SessionPolicy()) Add(batch, SessionPolicyOp{kDefaultNamespace, policy});
  return std::string(batch.bytes());
}

uint64_t Shard::Commit(WriteBatch& batch) {
  if (batch.empty()) return log_.last() + (open_ops_.empty() ? 0 : 1);
  if (!keeps_origin_ && !loading_ && !keys_.origin().empty()) [[unlikely]]
    batch.SetOrigin({});
  const RecordHeader header = NextHeader();
  if (replica_acks_.has_readers() &&
      ChangesSessions(keys_.sessions(), batch.bytes(), header.time_ms)) [[unlikely]]
    replica_acks_.set_session_change(header.sequence);
  changes_ += std::max<size_t>(batch.positions().size(), 1);
  const std::string_view ops = batch.bytes();
  if (open_)
    open_ops_.append(ops);
  else
    Append(header, ops, batch.owner());
  keys_.Apply(header, ops, batch.positions());
  batch.Clear();
  return header.sequence;
}

uint64_t Shard::CommitExtension(WriteBatch& batch, const SessionExtension& extension) {
  DCHECK(!open_ && batch.positions().size() == 1);
  if (!keeps_origin_ && !keys_.origin().empty()) [[unlikely]]
    return Commit(batch);
  const RecordHeader header = NextHeader();
  ++changes_;
  Append(header, batch.bytes());
  keys_.Extend(header, batch.bytes(), extension);
  batch.Clear();
  return header.sequence;
}

void Shard::OpenRecord() {
  CHECK(!open_);
  open_ = true;
}

void Shard::CloseRecord() {
  CHECK(open_);
  open_ = false;
  if (open_ops_.empty()) return;
  Append(NextHeader(), open_ops_, &open_ops_);
  ClearBuffer(open_ops_, kKeepBytesMax);
}

void Shard::AbandonRecord() {
  open_ = false;
  open_ops_.clear();
}

// Freeing expired entries

bool Shard::Sweep(size_t budget) {
  const bool freed = SweepDead(budget);
  const bool compressed = CompressIdle(budget);
  if (!budgets_.limited()) return freed && compressed;
  const bool keys_fit = EvictExcessKeys();
  const bool is_prepared = loading_ || evictor_.Prepare(now(), budget);
  return EvictExcess(budget) && keys_fit && is_prepared && freed && compressed;
}

/// Returns false if more keys must and can be evicted for their own limit.
bool Shard::EvictExcessKeys() {
  if (!budgets_.keys.IsOver() || !LogsEvictions()) return true;
  evictor_.ProtectNone();
  return !FreeMemory(MemoryLimit::kKeys) || !budgets_.keys.IsOver();
}

/// Returns false if more must and can be evicted for maxmemory.
bool Shard::EvictExcess(size_t budget) {
  if (!budgets_.all.limited()) return true;
  if (!LogsEvictions()) return EvictHistoryLocally(budget * kHistoryBytesPerUnit);
  const bool has_capacity = EvictOrdinaryHistory(budgets_.all.limit() / kFreeOfHistoryPart, budget);
  if (!budgets_.all.IsOver() || evictor_.IsStuck()) return has_capacity;
  evictor_.ProtectNone();
  return !FreeMemory() || (has_capacity && !budgets_.all.IsOver());
}

/// Whether empty records may advance the log's time. On a full disk they would use up the reserve
/// for logouts, so expired entries then stay in memory, where no reader sees them.
bool Shard::LogsTime() const {
  return !following_ && !time_held_ && HasLogSpace(0, LogUse::kBegun);
}

bool Shard::SweepDead(size_t budget) {
  CHECK(!open_);
  // Entries are freed only once they have expired by the log's time, exactly as on a replica.
  if (!keys_.Sweep(InjectBug(Bug::kExpiresByOwnClock) ? now() : log_.last_time(), budget))
    return false;
  if (!LogsTime()) return true;
  const TimeMs logged = log_.last_time();
  const TimeMs due = keys_.NextDue();
  const bool passed = due != kNoDeadline && due <= now() && logged < now();
  const bool idle = log_.last() > 0 && now() - logged >= kIdleTimeMs;
  if (!passed && !idle) return true;
  Append(NextHeader(), {});
  return keys_.Sweep(now(), budget);
}

void Shard::EndDue(size_t budget) {
  CHECK(!open_);
  const TimeMs due = keys_.NextDue();
  if (due == kNoDeadline || due > now() || !LogsTime()) return;
  if (log_.last_time() < now()) Append(NextHeader(), {});
  (void)keys_.Sweep(now(), budget);
}

// Loading, replication and role changes

void Shard::Replay(const RecordHeader& header, std::string_view ops) {
  CHECK(!open_ && header.epoch >= epoch_);
  epoch_ = header.epoch;
  log_.Append(header, ops);
  if (!ops.empty()) last_change_ = header.sequence;
  keys_.Apply(header, ops);
  keys_.sessions().set_possible_loss(header.time_ms);
}

void Shard::Continue(const RecordHeader& newest) {
  CHECK(!open_ && newest.epoch >= epoch_);
  epoch_ = newest.epoch;
  has_snapshot_ = true;
  log_.Continue(newest);
  keys_.sessions().set_possible_loss(newest.time_ms);
  last_change_ = newest.sequence;
}

void Shard::Follow(const RecordHeader& header, std::string_view ops) {
  CHECK(following_ && !open_ && header.epoch >= epoch_);
  epoch_ = header.epoch;
  changes_ += ops.empty() ? 0 : 1;
  Write(header, ops);
  keys_.Apply(header, ops);
  // Sweep here, because a replica that is catching up outpaces its background sweep.
  if (budgets_.all.limited() &&
      (HasExpired(keys_, header.time_ms) || keys_.sessions().IsFreeingRevoked()))
    (void)keys_.Sweep(header.time_ms, kFollowUnitsMin + ops.size() / kFollowBytesPerUnit);
}

void Shard::EndFollowing() {
  if (!std::exchange(following_, false)) return;
  // Reset the acknowledgement counts, because an epoch number can recur if a replica syncs from an
  // earlier epoch and is then promoted.
  replica_acks_.ForgetCounts();
  keys_.sessions().set_possible_loss(log_.last_time());
  clock_.Lead();
}

void Shard::BeginEpoch(uint64_t epoch, WriteBatch batch) {
  CHECK(!following_ && !open_ && epoch > epoch_);
  epoch_ = epoch;
  keys_.sessions().RaiseGeneration(static_cast<uint32_t>(epoch));  // the high half names the shard
  // Reset the awaited record, which an earlier epoch may have set beyond the end of the log.
  replica_acks_.set_awaited(0);
  if (batch.empty()) return Append(NextHeader(), {});
  Commit(batch);
}

void Shard::BeginState() {
  CHECK(!open_ && log_.last() == 0);
  WriteBatch batch;
  Add(batch, SessionPolicyOp{kDefaultNamespace, NewDefaultPolicy()});
  keys_.Apply({.sequence = 0, .epoch = epoch_, .time_ms = log_.last_time()}, batch.bytes());
}

void Shard::Restart(const RecordHeader& newest) {
  CHECK(!open_ && !durability_.has_journal());
  has_snapshot_ = true;
  epoch_ = newest.epoch;
  log_.Restart(newest);
  released_ = 0;
  keys_.sessions().set_possible_loss(newest.time_ms);
  last_change_ = newest.sequence;
}

void Shard::Reset() {
  WriteBatch batch;
  batch.FlushAll();  // The flush notifies WATCH, client-side caches and subscribers.
  Commit(batch);
  InterruptCapture();
  keys_.Reset();
  Restart({.sequence = log_.last(), .epoch = epoch_, .time_ms = 0});
  clock_.Resume({}, 0);
  clock_.Lead();
  Add(batch, SessionPolicyOp{kDefaultNamespace, NewDefaultPolicy()});
  Commit(batch);
  Measure();
}

void Shard::SetInterruptibleCapture(std::function<void()> interrupt) {
  interrupt_capture_ = std::move(interrupt);
}
void Shard::InterruptCapture() {
  if (interrupt_capture_) std::exchange(interrupt_capture_, nullptr)();
}

// Connecting the write-ahead log

void Shard::SetJournal(GroupCommit* journal, AckLevel promised) {
  CHECK(!open_);
  durability_.SetJournal(journal, promised);
}

void Shard::EndIteration() {
  if (GroupCommit* const journal = durability_.journal()) journal->EndIteration();
}

bool Shard::HasLogSpace(uint64_t bytes, LogUse use) const {
  const GroupCommit* const journal = durability_.journal();
  if (open_) use = std::max(use, LogUse::kBegun);
  return journal == nullptr || journal->HasSpace(bytes + open_ops_.size(), use);
}

Result<void> Shard::ClaimLogSpaceNow(uint64_t bytes) {
  GroupCommit* const journal = durability_.journal();
  return journal == nullptr ? Result<void>() : journal->ClaimSpaceNow(bytes + open_ops_.size());
}

uint64_t Shard::Reached(AckLevel level) const {
  if (level == AckLevel::kMemory) return log_.last();
  if (level < AckLevel::kReplicas) return durability_.Reached(level);
  if (level == AckLevel::kReaders) return replica_acks_.read_index();
  // A reply must also wait for the server's configured durability level.
  const bool syncs = level == AckLevel::kSafe && durability_.has_journal();
  const AckLevel promised = syncs ? AckLevel::kDisk : durability_.promised();
  const uint64_t here = promised == AckLevel::kReplicas ? log_.last() : Reached(promised);
  return std::min({here, replica_acks_.commit_index().value_or(here), replica_acks_.read_index()});
}

void Shard::ExpediteSafe(uint64_t sequence, SyncFor waiter) {
  durability_.NeedDisk(sequence, waiter);
  replica_acks_.Await(sequence);
}

bool Shard::HasReached(AckLevel level, uint64_t sequence) const {
  return Reached(level) >= sequence || (sequence <= released_ && level < AckLevel::kReplicas);
}

// Enforcing the memory limit

void Shard::SetMemoryOptions(const MemoryOptions& options) {
  budgets_.all.set_limit(options.limit_bytes, options.is_planned);
  budgets_.keys.set_limit(options.key_limit_bytes);
  evictor_.set_options(options.eviction);
  keys_.access_clock().set_options(options.access);
  keys_.compressor().set_options(options.compress);
  counted_before_ = Measure().Counted();
}

const MemoryBudget& Shard::Measure() {
  if (clock_.steady() >= promised_until_) {
    budgets_.all.set_promised(0);
    budgets_.keys.set_promised(0);
  }
  budgets_.Measured(keys_.Use());
  evictor_.RecordMeasured();
  return budgets_.all;
}

void Shard::WarnOfExcessKeys() {
  if (!budgets_.keys.limited()) return;
  Measure();
  if (!budgets_.keys.IsOver()) return;
  const size_t bytes = budgets_.keys.Counted();
  Log(LogLevel::kWarning,
      "The loaded keys take {} bytes, but their limit is {}, so as a primary this server {}. Set "
      "maxmemory-keys to {}mb or more",
      bytes, budgets_.keys.limit(),
      evictor_.EvictsKeys(MemoryLimit::kKeys) ? "evicts keys" : "refuses writes",
      ((bytes + bytes / 4) >> 20) + 1);
}

// Evict only while the log accepts writes, or all later replies would wait for the eviction
// records.
bool Shard::LogsEvictions() const {
  return !following_ && !loading_ && !time_held_ && !durability_.Refuses() &&
         !HasRestoreMark(keys_);
}

/// Frees memory in proportion to what the last iteration added. Data from a file, a primary or a
/// backup arrives faster than the background sweep could make room for it.
void Shard::OffsetGrowth() {
  evictor_.history().SampleBuffers(steady(), loading_);
  if (!loading_ && HasRestoreMark(keys_)) [[unlikely]]
    keys_.RelieveLoading(/*is_complete=*/!RestoreMark::Of(keys_).is_partial());
  const size_t grown = std::max(Measure().Counted(), counted_before_) - counted_before_;
  if (!loading_ && (following_ || time_held_) && budgets_.all.limited()) {
    const size_t apart = budgets_.all.outside() + keys_.sessions().history().bytes();
    if (keys_.compressor().CompressWhileFollowing(
            budgets_.all.Counted() - std::min(apart, budgets_.all.Counted()), grown))
      Measure();
  }
  if (budgets_.all.IsOver() && grown > 0 && !LogsEvictions()) EvictHistoryLocally(2 * grown);
  counted_before_ = budgets_.all.Counted();
}

bool Shard::EvictOrdinaryHistory(size_t bytes, size_t records_max) {
  HistoryEvictor& history = evictor_.history();
  for (; records_max > 0; --records_max)
    if (!history.HasRecords() || Measure().HasCapacityFor(bytes) ||
        !durability_.CanAccept(kEndBytes) ||
        !history.Evict(HistoryRank::kOrdinary, [this](WriteBatch& batch) { Commit(batch); }))
      return true;
  return false;
}

/// Returns false if more than `bytes_max` of history must be evicted. History may exceed the limit
/// while memory is about to be freed by compression, expiry or the primary's evictions.
bool Shard::EvictHistoryLocally(size_t bytes_max) {
  if (!evictor_.history().HasRecords() || !Measure().IsOver()) return true;
  const size_t excess_max = budgets_.all.limit() / kHistoryExcessPart;
  const bool will_shrink = loading_ || keys_.compressor().hurries() || HasRestoreMark(keys_);
  const bool has_expired =
      HasExpired(keys_, log_.last_time()) && !keys_.sessions().IsFreeingRevoked();
  const size_t revocation_bytes =
      following_ && keys_.compressor().hurries()
          ? excess_max
          : std::min(evictor_.EvictableSessionBytes(MemoryLimit::kAll), excess_max);
  return evictor_.history().EvictLocally(
      {.excess_bytes = will_shrink ? excess_max : 0,
       .revocation_bytes = has_expired ? SIZE_MAX : revocation_bytes},
      bytes_max);
}

// A replica never evicts keys, because that would create a record that the primary lacks.
bool Shard::FreeMemory(MemoryLimit limit) {
  return following_ || RunEvictor(limit, 0) != Evictor::Outcome::kNothing;
}

Shard::Reservation Shard::Reserve(MemoryLimit limit, size_t bytes,
                                  std::span<const Position> positions, size_t credit,
                                  size_t& reserved) {
  Measure();
  const MemoryBudget& budget = budgets_.Of(limit);
  const size_t available = bytes - std::min(bytes, credit);
  if (available == 0 || available <= reserved || budget.HasCapacityFor(available))
    return Reservation::kYes;
  // Refuse a command that would not fit even in an empty shard, before it evicts everything.
  if (available + budget.outside() > budget.limit()) return Reservation::kNo;
  if (available >= kLargeWriteBytes && !evictor_.EvictsKeys(limit) &&
      available + budget.Counted() > budget.limit() + keys_.sessions().history().bytes() +
                                         evictor_.EvictableSessionBytes(limit))
    return Reservation::kNo;
  const uint64_t before = log_.last() + open_ops_.size();
  evictor_.Protect(positions);
  const Evictor::Outcome outcome = EvictFor(limit, available);
  reserved = outcome == Evictor::Outcome::kNothing ? 0 : available;
  if (outcome == Evictor::Outcome::kPart) return Reservation::kLater;
  // Rerun the command after any eviction, even one that freed too little. If the command's own key
  // was evicted, it may now need less memory.
  if (log_.last() + open_ops_.size() != before) return Reservation::kAgain;
  return outcome == Evictor::Outcome::kNothing ? Reservation::kNo : Reservation::kYes;
}

bool Shard::Displace(size_t bytes, std::span<const Position> positions) {
  const MemoryBudget& budget = Measure();
  if (!budget.limited()) return false;
  const size_t free = budget.limit() + budget.Excess() - budget.Counted();
  evictor_.Protect(positions);
  return RunEvictor(MemoryLimit::kAllForSession, free + bytes) != Evictor::Outcome::kNothing;
}

bool Shard::ContinueEvictingFor(MemoryLimit limit, size_t bytes) {
  return budgets_.Of(limit).limited() && EvictFor(limit, bytes) == Evictor::Outcome::kPart;
}

Evictor::Outcome Shard::EvictFor(MemoryLimit limit, size_t bytes) {
  MemoryBudget& budget = budgets_.Of(limit);
  // Let the command use the reserved memory, since it either made the reservation or needs even
  // more.
  if (bytes >= budget.promised()) budget.set_promised(0);
  const Evictor::Outcome outcome = RunEvictor(limit, bytes);
  if (outcome == Evictor::Outcome::kPart) {
    budget.set_promised(bytes);
    promised_until_ = clock_.steady() + kPromiseMs;
  }
  return outcome;
}

Evictor::Outcome Shard::RunEvictor(MemoryLimit limit, size_t bytes) {
  return evictor_.FreeMemory(
      limit, bytes, now(), [this] { return durability_.CanAccept(kEndBytes); },
      [this](WriteBatch& end) { Commit(end); });
}

bool Shard::CompressIdle(size_t budget) {
  IdleCompressor& compressor = keys_.compressor();
  if (loading_ || !compressor.IsDue(now())) return true;
  size_t available = SIZE_MAX;
  if (budgets_.all.limited()) {
    available = Measure().Available();
    available -= std::min<size_t>(available, budgets_.all.limit() / kLimitsAReserve);
  }
  const int64_t began_us = machine_clock_.MonotonicUs();
  const bool done = compressor.Step(now(), 2 * budget, available);
  compressing_us_ += machine_clock_.MonotonicUs() - began_us;
  if (budgets_.all.limited()) Measure();
  return done;
}

}  // namespace cloakroom
