#include "store/shard/shard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/inject_bug.h"
#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/memory_plan.h"
#include "store/keyspace/restore_mark.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "store/wal/group_commit.h"

namespace cloakroom {
namespace {

// Without writes and deadlines, a record without ops is logged this often, to tell the time.
constexpr TimeMs kIdleTimeMs = 1000;
// For how long a deadline may still arrive that a client has computed by a wall clock which was
// since set back.
constexpr TimeMs kSetBackMs = 60'000;
// A larger buffer was made by one huge EXEC or by a restore, and is freed.
constexpr size_t kKeepBytesMax = 128 << 10;
// For how long memory is kept for a command that waits for it but does not return.
constexpr TimeMs kPromiseMs = 100;
// The size of the ops that one eviction logs, unless its key is large.
constexpr size_t kEndBytes = 256;
// Values are expanded for good only while this part of the limit stays free for writes.
constexpr uint64_t kLimitsAReserve = 32;
// A primary keeps this part of the limit free of ordinary history. Writes then rarely wait for an
// eviction, and replicas with the same limit rarely drop records by themselves.
constexpr uint64_t kFreeOfHistoryPart = 64;
// The part of the limit by which history may exceed it: see EvictHistoryLocally.
constexpr uint64_t kHistoryExcessPart = 8;
constexpr size_t kHistoryBytesPerUnit = 256;
// How much a replica sweeps for each record.
constexpr size_t kFollowUnitsMin = 8;
constexpr size_t kFollowBytesPerUnit = 16;
// From this size on, a write that cannot fit is refused before it evicts anything.
constexpr size_t kLargeWriteBytes = 64 << 10;

uint64_t RandomSecret(Random& random) {
  uint64_t secret = 0;
  random.Fill(&secret, sizeof secret);
  return secret;
}

/// Whether `ops`, which are not applied yet, do more to any session than extend it or record its
/// device. A replica that lacks such an op finds it due or the cookie unknown, and forwards the
/// read.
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
      evictor_(keys_, budget_, clock, random.Next()) {
  BeginIteration();
}
Shard::~Shard() = default;

void Shard::BeginIteration() {
  CHECK(!open_);
  evictor_.BeginIteration();
  if (budget_.limited()) OffsetGrowth();
  clock_.Read(log_.last_time());
}

TimeMs Shard::largest_wall_offset_ms() const {
  return clock_.offsets().LargestFrom(now() - kSetBackMs);
}

// Changes

RecordHeader Shard::NextHeader() const {
  return {.sequence = log_.last() + 1,
          .epoch = epoch_,
          .time_ms = time_held_ ? log_.last_time() : clock_.now()};
}

inline void Shard::Write(const RecordHeader& header, std::string_view ops) {
  log_.Append(header, ops);
  if (GroupCommit* const journal = durability_.journal()) journal->Append(header, ops);
  if (!ops.empty()) last_change_ = header.sequence;
}

/// The only place where a primary makes records.
inline void Shard::Append(const RecordHeader& header, std::string_view ops) {
  if (header.sequence == 1) [[unlikely]]
    return Write(header, Beginning().append(ops));
  Write(header, ops);
}

/// The ops that precede those of the first record. With them, a reader of the whole log begins with
/// the same policy as this node.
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
  if (open_)
    open_ops_.append(batch.bytes());
  else
    Append(header, batch.bytes());
  keys_.Apply(header, batch.bytes(), batch.positions());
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
  Append(NextHeader(), open_ops_);
  ClearBuffer(open_ops_, kKeepBytesMax);
}

void Shard::AbandonRecord() {
  open_ = false;
  open_ops_.clear();
}

// Expiry

bool Shard::Sweep(size_t budget) {
  const bool freed = SweepDead(budget);
  bool swept = CompressIdle(budget) && freed;
  if (!budget_.limited()) return swept;
  if (!LogsEvictions()) return EvictHistoryLocally(budget * kHistoryBytesPerUnit) && swept;
  swept = EvictOrdinaryHistory(budget_.limit() / kFreeOfHistoryPart, budget) && swept;
  if (!budget_.IsOver() || evictor_.IsStuck()) return swept;
  evictor_.ProtectNone();
  return !FreeMemory() || (swept && !budget_.IsOver());
}

bool Shard::SweepDead(size_t budget) {
  CHECK(!open_);
  // A dead entry is freed only when it is dead by the log's time, as on a replica.
  if (!keys_.Sweep(InjectBug(Bug::kExpiresByOwnClock) ? now() : log_.last_time(), budget))
    return false;
  if (following_ || time_held_) return true;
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
  if (following_ || time_held_ || due == kNoDeadline || due > now()) return;
  if (log_.last_time() < now()) Append(NextHeader(), {});
  (void)keys_.Sweep(now(), budget);
}

// The state as a whole

void Shard::Replay(const RecordHeader& header, std::string_view ops) {
  CHECK(!open_ && header.epoch >= epoch_);
  epoch_ = header.epoch;
  log_.Append(header, ops);
  if (!ops.empty()) last_change_ = header.sequence;
  keys_.Apply(header, ops);
}

void Shard::Continue(const RecordHeader& newest) {
  CHECK(!open_ && newest.epoch >= epoch_);
  epoch_ = newest.epoch;
  has_snapshot_ = true;
  log_.Continue(newest);
  last_change_ = newest.sequence;
}

void Shard::Follow(const RecordHeader& header, std::string_view ops) {
  CHECK(following_ && !open_ && header.epoch >= epoch_);
  epoch_ = header.epoch;
  changes_ += ops.empty() ? 0 : 1;
  Write(header, ops);
  keys_.Apply(header, ops);
  // A replica that catches up receives entries faster than its sweep frees those that have ended.
  if (budget_.limited() &&
      (HasExpired(keys_, header.time_ms) || keys_.sessions().IsFreeingRevoked()))
    (void)keys_.Sweep(header.time_ms, kFollowUnitsMin + ops.size() / kFollowBytesPerUnit);
}

void Shard::EndFollowing() {
  if (!std::exchange(following_, false)) return;
  // A replica may take over a state of an earlier epoch, and then be promoted into an epoch that it
  // had before.
  replica_acks_.ForgetCounts();
  clock_.Lead();
}

void Shard::BeginEpoch(uint64_t epoch) {
  CHECK(!following_ && !open_ && epoch > epoch_);
  epoch_ = epoch;
  replica_acks_.set_awaited(0);  // an earlier term may have awaited a record beyond this log
  Append(NextHeader(), {});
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
  last_change_ = newest.sequence;
}

void Shard::Reset() {
  WriteBatch batch;
  batch.FlushAll();  // tells watches, client-side caches and subscribers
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

// The log on disk

void Shard::SetJournal(GroupCommit* journal, AckLevel promised) {
  CHECK(!open_);
  durability_.SetJournal(journal, promised);
}

void Shard::EndIteration() {
  if (GroupCommit* const journal = durability_.journal()) journal->EndIteration();
}

bool Shard::HasLogSpace(uint64_t bytes) const {
  const GroupCommit* const journal = durability_.journal();
  return journal == nullptr || journal->HasSpace(bytes + open_ops_.size(), /*kept=*/!open_);
}

uint64_t Shard::Reached(AckLevel level) const {
  if (level == AckLevel::kMemory) return log_.last();
  if (level < AckLevel::kReplicas) return durability_.Reached(level);
  if (level == AckLevel::kReaders) return replica_acks_.read_index();
  // The reply keeps the server's own promise, too.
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
  return Reached(level) >= sequence || (sequence <= released_ && level != AckLevel::kReaders);
}

// Memory

void Shard::SetMemoryOptions(const MemoryOptions& options) {
  budget_.set_limit(options.limit_bytes);
  evictor_.set_options(options.eviction);
  keys_.access_clock().set_options(options.access);
  keys_.compressor().set_options(options.compress);
  counted_before_ = Measure().Counted();
}

const MemoryBudget& Shard::Measure() {
  if (clock_.steady() >= promised_until_) budget_.set_promised(0);
  budget_.Measured(keys_.Use());
  evictor_.RecordMeasured();
  return budget_;
}

// If the log could not take the evictions, all later replies would wait for them.
bool Shard::LogsEvictions() const {
  return !following_ && !loading_ && !time_held_ && !durability_.Refuses() &&
         !HasRestoreMark(keys_);
}

/// Data from a file, a primary or a backup arrives faster than the sweep could make room for it.
/// This does work in proportion to what the last iteration has added.
void Shard::OffsetGrowth() {
  evictor_.history().SampleBuffers(steady(), loading_);
  if (!loading_ && HasRestoreMark(keys_)) [[unlikely]]
    keys_.RelieveLoading(/*is_complete=*/!RestoreMark::Of(keys_).is_partial());
  if (Measure().IsOver() && budget_.Counted() > counted_before_ && !LogsEvictions())
    EvictHistoryLocally(2 * (budget_.Counted() - counted_before_));
  counted_before_ = budget_.Counted();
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

/// Returns false if more than `bytes_max` must go. History may exceed the limit while memory is
/// about to become free: loaded values will be compressed, expired entries freed, and anonymous
/// sessions evicted by the primary.
bool Shard::EvictHistoryLocally(size_t bytes_max) {
  if (!evictor_.history().HasRecords() || !Measure().IsOver()) return true;
  const size_t excess_max = budget_.limit() / kHistoryExcessPart;
  const bool will_shrink = loading_ || keys_.compressor().hurries() || HasRestoreMark(keys_);
  const bool has_expired =
      HasExpired(keys_, log_.last_time()) && !keys_.sessions().IsFreeingRevoked();
  return evictor_.history().EvictLocally(
      {.excess_bytes = will_shrink ? excess_max : 0,
       .revocation_bytes =
           has_expired ? SIZE_MAX : std::min(evictor_.EvictableSessionBytes(), excess_max)},
      bytes_max);
}

// On a replica, an eviction would be a record that the primary lacks.
bool Shard::FreeMemory() { return following_ || RunEvictor(0) != Evictor::Outcome::kNothing; }

Shard::Reservation Shard::Reserve(const WriteBatch& batch, size_t credit, size_t& reserved) {
  Measure();
  if (budget_.Fits(batch.reach())) return Reservation::kYes;
  return Reserve(MemoryFor(keys_, batch), batch.positions(), credit, reserved);
}

Shard::Reservation Shard::Reserve(size_t bytes, std::span<const Position> positions, size_t credit,
                                  size_t& reserved) {
  Measure();
  const size_t available = bytes - std::min(bytes, credit);
  if (available == 0 || available <= reserved || budget_.HasCapacityFor(available))
    return Reservation::kYes;
  // A command that would not even fit an empty shard is refused before it empties this one.
  if (available + budget_.outside() > budget_.limit()) return Reservation::kNo;
  const EvictionPolicy policy = evictor_.options().policy;
  if (available >= kLargeWriteBytes &&
      (policy == EvictionPolicy::kNone || policy == EvictionPolicy::kSessionsAnonymousFirst) &&
      available + budget_.Counted() >
          budget_.limit() + keys_.sessions().history().bytes() + evictor_.EvictableSessionBytes())
    return Reservation::kNo;
  const uint64_t before = log_.last() + open_ops_.size();
  evictor_.Protect(positions);
  const Evictor::Outcome outcome = EvictFor(available);
  reserved = outcome == Evictor::Outcome::kNothing ? 0 : available;
  if (outcome == Evictor::Outcome::kPart) return Reservation::kLater;
  // This holds even if there was too little to evict. The command's own key may be evicted, and
  // then it needs less memory.
  if (log_.last() + open_ops_.size() != before) return Reservation::kAgain;
  return outcome == Evictor::Outcome::kNothing ? Reservation::kNo : Reservation::kYes;
}

bool Shard::ContinueEvictingFor(size_t bytes) { return EvictFor(bytes) == Evictor::Outcome::kPart; }

Evictor::Outcome Shard::EvictFor(size_t bytes) {
  // Memory that is kept for a waiting command is meant for this one, or goes to this larger one.
  if (bytes >= budget_.promised()) budget_.set_promised(0);
  const Evictor::Outcome outcome = RunEvictor(bytes);
  if (outcome == Evictor::Outcome::kPart) {
    budget_.set_promised(bytes);
    promised_until_ = clock_.steady() + kPromiseMs;
  }
  return outcome;
}

Evictor::Outcome Shard::RunEvictor(size_t bytes) {
  return evictor_.FreeMemory(
      bytes, now(), [this] { return durability_.CanAccept(kEndBytes); },
      [this](WriteBatch& end) { Commit(end); });
}

bool Shard::CompressIdle(size_t budget) {
  IdleCompressor& compressor = keys_.compressor();
  if (loading_ || !compressor.IsDue(now())) return true;
  size_t available = SIZE_MAX;
  if (budget_.limited()) {
    available = Measure().Available();
    available -= std::min<size_t>(available, budget_.limit() / kLimitsAReserve);
  }
  const int64_t began_us = machine_clock_.MonotonicUs();
  const bool done = compressor.Step(now(), 2 * budget, available);
  compressing_us_ += machine_clock_.MonotonicUs() - began_us;
  if (budget_.limited()) Measure();
  return done;
}

}  // namespace cloakroom
