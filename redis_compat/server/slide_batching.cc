#include "redis_compat/server/slide_batching.h"

#include <utility>

namespace cloakroom {

SlideBatching::SlideBatching(Scheduler& scheduler, Dispatcher& dispatcher)
    : dispatcher_(dispatcher),
      get_(dispatcher.registry().FindOriginal("session.get")),
      timer_(scheduler.MakeTimer([this, &scheduler] {
        state_ = State::kDue;
        scheduler.RequestIteration();
      })) {}

bool SlideBatching::Defers() {
  const Shard& shard = dispatcher_.shard();
  const ReplicaAcks& acks = shard.replica_acks();
  if (!acks.has_readers() || shard.following() || get_ == nullptr) return false;
  const Counts now{shard.last_change(), dispatcher_.meter().counters().commands, get_->stats.calls};
  const uint64_t unsent = now.records - sent_.records;
  const bool only_slides =
      unsent > 0 && now.commands - sent_.commands == unsent && now.gets - sent_.gets == unsent;
  const bool is_awaited = acks.readers_lag() || acks.awaited() > sent_.records ||
                          shard.durability().promised() >= AckLevel::kReplicas;
  if (only_slides && !is_awaited && state_ != State::kDue) {
    if (std::exchange(state_, State::kOpen) == State::kEmpty) timer_->Start(kDelayMaxMs);
    return true;
  }
  if (std::exchange(state_, State::kEmpty) == State::kOpen) timer_->Stop();
  sent_ = now;
  return false;
}

}  // namespace cloakroom
