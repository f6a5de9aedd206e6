#include "store/shard/shard.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/clear_buffer.h"
#include "store/base/inject_bug.h"
#include "store/op/session_op.h"
#include "store/sessions/session_space.h"
#include "store/shard/shard_impl.h"
#include "store/shard/store_clock.h"
#include "store/wal/group_commit.h"

namespace cloakroom {
namespace {

// Without writes and deadlines, a record without ops is logged this often, to tell the time.
constexpr TimeMs kIdleTimeMs = 1000;
// For how long a deadline may still arrive that a client has computed by a wall clock which was
// since set back.
constexpr TimeMs kSetBackMs = 60'000;
// A larger buffer was made by one huge EXEC, and is freed.
constexpr size_t kKeepBytesMax = 1 << 20;

}  // namespace

Shard::Shard(Clock& clock, Random& random, const Options& options)
    : impl_(std::make_unique<Impl>(clock, random, options)) {
  BeginTurn();
}
Shard::~Shard() = default;

void Shard::BeginTurn() {
  Impl& impl = *impl_;
  CHECK(!impl.open);
  impl.evictor.BeginTurn();
  if (impl.budget.limited()) impl.Measure();
  impl.clock.Read(impl.log.last_time());
}

TimeMs Shard::now() const { return impl_->clock.now(); }
TimeMs Shard::ahead() const { return impl_->clock.offsets().newest(); }
TimeMs Shard::largest_ahead() const {
  return impl_->clock.offsets().LargestFrom(now() - kSetBackMs);
}
TimeMs Shard::wall() const { return impl_->clock.wall(); }
TimeMs Shard::steady() const { return impl_->clock.steady(); }
StoreClock& Shard::clock() { return impl_->clock; }
const StoreClock& Shard::clock() const { return impl_->clock; }

uint64_t Shard::Commit(WriteBatch& batch) {
  Impl& impl = *impl_;
  if (batch.empty()) return impl.log.last() + (impl.open_ops.empty() ? 0 : 1);
  if (!impl.keeps_origin && !impl.loading && !impl.keys.origin().empty()) [[unlikely]]
    batch.SetOrigin({});
  const RecordHeader header = impl.NextHeader();
  impl.changes += std::max<size_t>(batch.positions().size(), 1);
  if (impl.open)
    impl.open_ops.append(batch.bytes());
  else
    impl.Append(header, batch.bytes());
  impl.keys.Apply(header, batch.bytes(), batch.positions());
  batch.Clear();
  return header.sequence;
}

void Shard::OpenRecord() {
  CHECK(!impl_->open);
  impl_->open = true;
}

void Shard::CloseRecord() {
  Impl& impl = *impl_;
  CHECK(impl.open);
  impl.open = false;
  if (impl.open_ops.empty()) return;
  impl.Append(impl.NextHeader(), impl.open_ops);
  ClearBuffer(impl.open_ops, kKeepBytesMax);
}

void Shard::AbandonRecord() {
  impl_->open = false;
  impl_->open_ops.clear();
}

bool Shard::Sweep(size_t budget) {
  Impl& impl = *impl_;
  const bool freed = SweepDead(budget);
  const bool swept = CompressIdle(budget) && freed;
  if (impl.following || impl.time_held) return swept;
  if (!impl.budget.limited() || !impl.budget.IsOver() || impl.evictor.IsStuck()) return swept;
  // If the log cannot take the evictions, all later replies would wait for them.
  if (Refuses()) return swept;
  impl.evictor.ProtectNone();
  return !MakeRoom() || (swept && !impl.budget.IsOver());
}

bool Shard::SweepDead(size_t budget) {
  Impl& impl = *impl_;
  CHECK(!impl.open);
  // A dead entry is freed only when it is dead by the log's time, as on a replica.
  const bool by_own = InjectBug(Bug::kExpiresByOwnClock) && impl.following;
  if (!impl.keys.Sweep(by_own ? now() : impl.log.last_time(), budget)) return false;
  if (impl.following || impl.time_held) return true;
  const TimeMs logged = impl.log.last_time();
  const TimeMs due = impl.keys.NextDue();
  const bool passed = due != kNoDeadline && due <= now() && logged < now();
  const bool idle = impl.log.last() > 0 && now() - logged >= kIdleTimeMs;
  if (!passed && !idle) return true;
  impl.Append(impl.NextHeader(), {});
  return impl.keys.Sweep(now(), budget);
}

void Shard::EndDue(size_t budget) {
  Impl& impl = *impl_;
  CHECK(!impl.open);
  const TimeMs due = impl.keys.NextDue();
  if (impl.following || impl.time_held || due == kNoDeadline || due > now()) return;
  if (impl.log.last_time() < now()) impl.Append(impl.NextHeader(), {});
  (void)impl.keys.Sweep(now(), budget);
}

Keyspace& Shard::keys() { return impl_->keys; }
const Keyspace& Shard::keys() const { return impl_->keys; }
OpLog& Shard::log() { return impl_->log; }

// The log on disk

void Shard::Replay(const RecordHeader& header, std::string_view ops) {
  Impl& impl = *impl_;
  CHECK(!impl.open && header.epoch >= impl.epoch);
  impl.epoch = header.epoch;
  impl.log.Append(header, ops);
  if (!ops.empty()) impl.last_change = header.sequence;
  impl.keys.Apply(header, ops);
}

void Shard::Continue(const RecordHeader& newest) {
  Impl& impl = *impl_;
  CHECK(!impl.open && newest.epoch >= impl.epoch);
  impl.epoch = newest.epoch;
  impl.has_image = true;
  impl.log.Continue(newest);
  impl.last_change = newest.sequence;
}

void Shard::Follow(const RecordHeader& header, std::string_view ops) {
  Impl& impl = *impl_;
  CHECK(impl.following && !impl.open && header.epoch >= impl.epoch);
  impl.epoch = header.epoch;
  impl.changes += ops.empty() ? 0 : 1;
  impl.Write(header, ops);
  impl.keys.Apply(header, ops);
}

void Shard::set_following(bool following) {
  // A replica may take over a state of an earlier epoch, and then be promoted into an epoch that it
  // had before.
  if (impl_->following && !following) {
    impl_->replica_acks = {};
    impl_->clock.Lead();
  }
  impl_->following = following;
}
bool Shard::following() const { return impl_->following; }

void Shard::KeepOrigin() { impl_->keeps_origin = true; }

void Shard::set_lacks_replicas(bool lacks) { impl_->lacks_replicas = lacks; }
bool Shard::lacks_replicas() const { return impl_->lacks_replicas; }
void Shard::set_lag(const Lag& lag) { impl_->lag = lag; }
const Shard::Lag& Shard::lag() const { return impl_->lag; }

bool Shard::guarded() const { return impl_->following || impl_->lacks_replicas; }

void Shard::BeginEpoch(uint64_t epoch) {
  Impl& impl = *impl_;
  CHECK(!impl.following && !impl.open && epoch > impl.epoch);
  impl.epoch = epoch;
  impl.Append(impl.NextHeader(), {});
}

bool Shard::blank() const { return impl_->log.last() == 0 && !impl_->has_image; }

void Shard::BeginState() {
  Impl& impl = *impl_;
  CHECK(!impl.open && impl.log.last() == 0);
  WriteBatch batch;
  Add(batch, SessionPolicyOp{kDefaultNamespace, NewDefaultPolicy()});
  impl.keys.Apply({.sequence = 0, .epoch = impl.epoch, .time_ms = impl.log.last_time()},
                  batch.bytes());
}

void Shard::Restart(const RecordHeader& newest) {
  Impl& impl = *impl_;
  CHECK(!impl.open && impl.journal == nullptr);
  impl.has_image = true;
  impl.epoch = newest.epoch;
  impl.log.Restart(newest);
  impl.released = 0;
  impl.last_change = newest.sequence;
}

void Shard::SetInterruptibleCapture(std::function<void()> interrupt) {
  impl_->interrupt_capture = std::move(interrupt);
}
bool Shard::has_interruptible_capture() const { return impl_->interrupt_capture != nullptr; }
void Shard::InterruptCapture() {
  if (impl_->interrupt_capture) std::exchange(impl_->interrupt_capture, nullptr)();
}

RecordHeader Shard::newest() const {
  return {impl_->log.last(), impl_->epoch, impl_->log.last_time()};
}

void Shard::SetJournal(GroupCommit* journal, AckLevel promised) {
  CHECK(!impl_->open && (journal != nullptr || promised == AckLevel::kMemory));
  impl_->journal = journal;
  impl_->promised = promised;
}

void Shard::set_promised(AckLevel promised) {
  CHECK(impl_->journal != nullptr || promised == AckLevel::kMemory);
  impl_->promised = promised;
}

AckLevel Shard::promised() const { return impl_->promised; }
bool Shard::has_journal() const { return impl_->journal != nullptr; }

void Shard::EndTurn() {
  if (impl_->journal != nullptr) impl_->journal->EndTurn();
}

void Shard::NeedDisk(uint64_t sequence) {
  if (impl_->journal != nullptr) impl_->journal->NeedDisk(sequence);
}

bool Shard::Refuses() const {
  return impl_->images_fail || (impl_->journal != nullptr && !impl_->journal->refusal().empty());
}

bool Shard::CanAccept(uint64_t bytes) const {
  return !impl_->images_fail && (impl_->journal == nullptr || impl_->journal->CanAccept(bytes));
}

bool Shard::HasLogRoom(uint64_t bytes) const {
  const Impl& impl = *impl_;
  return impl.journal == nullptr ||
         impl.journal->HasRoom(bytes + impl.open_ops.size(), /*kept=*/!impl.open);
}

LogRoom Shard::MakeLogRoom(uint64_t bytes) {
  return impl_->journal == nullptr ? LogRoom::kYes : impl_->journal->MakeRoom(bytes);
}

Error Shard::refusal() const {
  if (impl_->images_fail || impl_->journal == nullptr) return {Code::kImagesFail, ""};
  return {Code::kRefused, impl_->journal->refusal()};
}

std::string Shard::log_denial() const {
  const std::string reason = impl_->journal == nullptr ? "" : impl_->journal->denied_reason();
  return reason.empty() ? "it is short of space" : reason;
}

void Shard::set_images_fail(bool fail) { impl_->images_fail = fail; }
void Shard::set_loading(bool loading) { impl_->loading = loading; }
bool Shard::loading() const { return impl_->loading; }
void Shard::set_disk_incomplete(bool incomplete) { impl_->disk_incomplete = incomplete; }
void Shard::set_time_held(bool held) { impl_->time_held = held; }
bool Shard::time_held() const { return impl_->time_held; }
bool Shard::Congested() const { return impl_->journal != nullptr && impl_->journal->Congested(); }

uint64_t Shard::last_change() const {
  return impl_->open_ops.empty() ? impl_->last_change : impl_->log.last() + 1;
}
uint64_t Shard::changes() const { return impl_->changes; }

ReplicaAcks& Shard::replica_acks() { return impl_->replica_acks; }
const ReplicaAcks& Shard::replica_acks() const { return impl_->replica_acks; }

AwaitedCopies& Shard::copies() { return impl_->copies; }

uint64_t Shard::Reached(AckLevel level) const {
  if (level == AckLevel::kMemory) return impl_->log.last();
  if (level == AckLevel::kReplicas) {
    // The reply keeps the server's own promise, too.
    const uint64_t here =
        impl_->promised == AckLevel::kReplicas ? impl_->log.last() : Reached(impl_->promised);
    return std::min(here, impl_->copies.promised.value_or(here));
  }
  const bool none =
      impl_->journal == nullptr || (impl_->disk_incomplete && !InjectBug(Bug::kCountsVoidDisk));
  return none ? 0 : impl_->journal->Reached(level);
}

bool Shard::HasReached(AckLevel level, uint64_t sequence) const {
  return Reached(level) >= sequence || sequence <= impl_->released;
}

void Shard::ReleaseReplies() { impl_->released = impl_->log.last(); }

}  // namespace cloakroom
