#include "redis_compat/server/slide_batching.h"

#include <utility>

namespace cloakroom {

SlideBatching::SlideBatching(Scheduler& scheduler, Dispatcher& dispatcher, Iteration& iteration,
                             ReplicationStreams& streams)
    : dispatcher_(dispatcher),
      iteration_(iteration),
      streams_(streams),
      timer_(scheduler.MakeTimer([this] { Flush(); })) {}

void SlideBatching::Send(FunctionRef<void()> write) {
  const Counts now = Count();
  const bool waits = (is_open_ || now.slides > written_.slides) && MayWait(now);
  if (waits && !std::exchange(is_open_, true)) {
    streams_.SetCorked(true);
    timer_->Start(kDelayMaxMs);
  }
  written_ = now;
  is_urgent_ = false;
  write();
  if (!waits) Flush();
}

void SlideBatching::Flush() {
  if (!std::exchange(is_open_, false)) return;
  streams_.SetCorked(false);
  timer_->Stop();
}

SlideBatching::Counts SlideBatching::Count() const {
  return {.records = dispatcher_.shard().newest().sequence,
          .slides = dispatcher_.executor().read_slides(),
          .commands = dispatcher_.meter().counters().commands};
}

bool SlideBatching::MayWait(const Counts& now) const {
  const Shard& shard = dispatcher_.shard();
  if (streams_.size() == 0 || is_urgent_ || shard.following()) return false;
  const uint64_t slides = now.slides - written_.slides;
  if (now.records - written_.records != slides) return false;
  const ReplicaAcks& acks = shard.replica_acks();
  // Stop batching session extensions if any other command has run. It may be a read that a replica
  // forwarded because it lacks the batched extensions.
  if (acks.has_readers() && now.commands - written_.commands != slides) return false;
  return acks.IsCommitted(acks.awaited()) && !acks.readers_lag() &&
         shard.durability().promised() < AckLevel::kReplicas && !iteration_.acks().waits() &&
         !iteration_.waiters().AnyAwaits(await::Event::kAcknowledged);
}

}  // namespace cloakroom
