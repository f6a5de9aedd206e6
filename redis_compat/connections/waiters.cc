#include "redis_compat/connections/waiters.h"

#include <algorithm>

#include "store/base/check.h"

namespace cloakroom {

Waiters::Waiters(Scheduler& scheduler, const Shard& shard, ConnectionQueues& queues)
    : scheduler_(scheduler), shard_(shard), queues_(queues), timer_(scheduler.MakeTimer([this] {
        timer_due_ms_ = kNoDeadline;
        scheduler_.RequestIteration();
      })) {}

Waiters::Key Waiters::KeyOf(const WaitReason& reason) {
  uint64_t id = 0;
  if (const auto* job = std::get_if<await::Job>(&reason)) id = job->id;
  if (const auto* event = std::get_if<await::Event>(&reason)) id = static_cast<uint64_t>(*event);
  if (const auto* call = std::get_if<await::RemoteCall>(&reason)) id = call->client;
  return {reason.index(), id};
}

void Waiters::Suspend(Connection& connection) {
  const Wait& wait = connection.client.wait;
  DCHECK(wait.suspended() && !places_.contains(&connection));
  queues_.Suspend(connection, Queue::kSuspended);
  // A deadline that has passed must not wake a paused command in every iteration.
  const bool has_deadline = wait.until_ms > shard_.steady();
  places_[&connection] = {
      by_reason_.emplace(KeyOf(wait.reason), &connection),
      has_deadline ? by_deadline_.emplace(wait.until_ms, &connection) : by_deadline_.end()};
  if (has_deadline) StartTimer();
}

void Waiters::Forget(Connection& connection) {
  const auto place = places_.extract(&connection);
  if (place.empty()) return;
  by_reason_.erase(place.mapped().first);
  if (place.mapped().second != by_deadline_.end()) by_deadline_.erase(place.mapped().second);
}

void Waiters::Wake(Connection& connection) {
  Forget(connection);
  if (connection.queue != Queue::kSuspended) return;  // the connection is being closed
  queues_.Resume(connection);
  // A command that waits for capacity is retried in every iteration, so it must neither get
  // priority nor trigger another iteration.
  if (connection.client.wait.capacity() != nullptr)
    return queues_.MoveTo(connection, Queue::kBacklog);
  scheduler_.RequestIteration();
}

void Waiters::Wake(const WaitReason& reason) {
  if (by_reason_.empty()) return;
  for (auto [at, end] = by_reason_.equal_range(KeyOf(reason)); at != end;) Wake(*(at++)->second);
}

void Waiters::WakeAll() {
  while (Connection* const connection = queues_.First(Queue::kSuspended)) Wake(*connection);
  scheduler_.RequestIteration();
}

Connection* Waiters::FirstTimedOut() {
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= shard_.steady()) {
    Connection* const connection = by_deadline_.begin()->second;
    if (connection->queue == Queue::kSuspended) return connection;
    Forget(*connection);
  }
  if (!by_deadline_.empty()) StartTimer();
  return nullptr;
}

void Waiters::StartTimer() {
  const TimeMs until_ms = by_deadline_.begin()->first;
  if (timer_due_ms_ != kNoDeadline && timer_due_ms_ <= until_ms) return;
  timer_due_ms_ = until_ms;
  timer_->Start(std::max<TimeMs>(until_ms - shard_.steady(), 0));
}

bool Waiters::AnyAwaitsMemory() const {
  const auto [first, end] = by_reason_.equal_range(KeyOf(await::Capacity{}));
  return std::any_of(first, end, [](const ByReason::value_type& each) {
    return each.second->client.wait.capacity()->log_bytes == 0;
  });
}

}  // namespace cloakroom
