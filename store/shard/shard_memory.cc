// How a shard keeps its memory limit, and compresses idle values.

#include <algorithm>

#include "store/keyspace/idle_compressor.h"
#include "store/keyspace/room_plan.h"
#include "store/shard/shard_impl.h"

namespace cloakroom {
namespace {

// For how long memory is kept for a command that waits for it but does not return.
constexpr TimeMs kPromiseMs = 100;
// The size of the ops that one eviction logs, unless its key is large.
constexpr size_t kEndBytes = 256;
// Values are expanded for good only while this part of the limit stays free for writes.
constexpr uint64_t kLimitsAReserve = 32;

}  // namespace

void Shard::SetMemoryOptions(const MemoryOptions& options) {
  Impl& impl = *impl_;
  impl.budget.set_limit(options.limit_bytes);
  impl.evictor.set_options(options.eviction);
  impl.keys.access_clock().set_options(options.access);
  impl.keys.compressor().set_options(options.compress);
  Measure();
}

void Shard::SetOutsideBytes(size_t bytes) { impl_->budget.set_outside(bytes); }
MemoryBudget& Shard::budget() { return impl_->budget; }
Evictor& Shard::evictor() { return impl_->evictor; }

const MemoryBudget& Shard::Measure() {
  impl_->Measure();
  return impl_->budget;
}

bool Shard::MakeRoom() { return RunEvictor(0) != Evictor::Outcome::kNothing; }

Shard::Room Shard::Reserve(const WriteBatch& batch, size_t credit, size_t& reserved) {
  Impl& impl = *impl_;
  impl.Measure();
  if (impl.budget.Fits(batch.reach())) return Room::kYes;
  return Reserve(RoomFor(impl.keys, batch), batch.positions(), credit, reserved);
}

Shard::Room Shard::Reserve(size_t bytes, std::span<const Position> positions, size_t credit,
                           size_t& reserved) {
  Impl& impl = *impl_;
  impl.Measure();
  const size_t room = bytes - std::min(bytes, credit);
  if (room == 0 || room <= reserved || impl.budget.HasRoomFor(room)) return Room::kYes;
  // A command that would not even fit an empty shard is refused before it empties this one.
  if (room + impl.budget.outside() > impl.budget.limit()) return Room::kNo;
  const uint64_t before = impl.log.last() + impl.open_ops.size();
  impl.evictor.Protect(positions);
  const Evictor::Outcome outcome = EvictFor(room);
  reserved = outcome == Evictor::Outcome::kNothing ? 0 : room;
  if (outcome == Evictor::Outcome::kPart) return Room::kLater;
  // This holds even if there was too little to evict. The command's own key may be evicted, and
  // then it needs less memory.
  if (impl.log.last() + impl.open_ops.size() != before) return Room::kAgain;
  return outcome == Evictor::Outcome::kNothing ? Room::kNo : Room::kYes;
}

bool Shard::ContinueEvictingFor(size_t bytes) { return EvictFor(bytes) == Evictor::Outcome::kPart; }

Evictor::Outcome Shard::EvictFor(size_t bytes) {
  Impl& impl = *impl_;
  // Memory that is kept for a waiting command is meant for this one, or goes to this larger one.
  if (bytes >= impl.budget.promised()) impl.budget.set_promised(0);
  const Evictor::Outcome outcome = RunEvictor(bytes);
  if (outcome == Evictor::Outcome::kPart) {
    impl.budget.set_promised(bytes);
    impl.promised_until = impl.clock.steady() + kPromiseMs;
  }
  return outcome;
}

Evictor::Outcome Shard::RunEvictor(size_t bytes) {
  return impl_->evictor.MakeRoom(
      bytes, now(), [this] { return CanAccept(kEndBytes); },
      [this](WriteBatch& end) { Commit(end); });
}

bool Shard::CompressIdle(size_t budget) {
  Impl& impl = *impl_;
  IdleCompressor& compressor = impl.keys.compressor();
  if (impl.loading || !compressor.IsDue(now())) return true;
  size_t room = SIZE_MAX;
  if (impl.budget.limited()) {
    room = Measure().headroom();
    room -= std::min<size_t>(room, impl.budget.limit() / kLimitsAReserve);
  }
  const int64_t began_us = impl.machine_clock.MonotonicUs();
  const bool done = compressor.Step(now(), 2 * budget, room);
  impl.compressing_us += impl.machine_clock.MonotonicUs() - began_us;
  if (impl.budget.limited()) impl.Measure();
  return done;
}

int64_t Shard::compressing_us() const { return impl_->compressing_us; }

}  // namespace cloakroom
