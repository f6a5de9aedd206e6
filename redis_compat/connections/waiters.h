#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <unordered_map>
#include <utility>

#include "redis_compat/command/wait.h"
#include "redis_compat/connections/connection_queues.h"
#include "store/env/scheduler.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// The clients whose command is suspended, indexed by reason and by deadline. A wake-up costs
/// O(log n) and touches only the clients that wait for it, in the order of their suspension.
class Waiters {
 public:
  Waiters(Scheduler& scheduler, const Shard& shard, ConnectionQueues& queues);

  /// Suspends a connection with the reason and deadline in its ClientState::wait.
  void Suspend(Connection& connection);
  void Wake(const WaitReason& reason);
  void Wake(Connection& connection);
  /// Called after a role or topology change, which may change the route of any request.
  void WakeAll();
  /// Removes a connection from the indexes, if it is in them.
  void Forget(Connection& connection);

  /// A connection whose deadline has passed, or nullptr. The caller must wake it.
  [[nodiscard]] Connection* FirstTimedOut();
  [[nodiscard]] bool AnyAwaits(const WaitReason& reason) const {
    return by_reason_.contains(KeyOf(reason));
  }
  /// Whether a client waits for eviction, which needs more iterations. Waits for log space do not
  /// count, because the log schedules its own iterations.
  [[nodiscard]] bool AnyAwaitsMemory() const;

 private:
  using Queue = Connection::Queue;
  using Key = std::pair<size_t, uint64_t>;  // the type of a reason, and its id
  using ByReason = std::multimap<Key, Connection*>;
  using ByDeadline = std::multimap<TimeMs, Connection*>;

  [[nodiscard]] static Key KeyOf(const WaitReason& reason);
  void StartTimer();

  Scheduler& scheduler_;
  const Shard& shard_;
  ConnectionQueues& queues_;
  ByReason by_reason_;
  ByDeadline by_deadline_;
  std::unordered_map<Connection*, std::pair<ByReason::iterator, ByDeadline::iterator>> places_;
  TimeMs timer_due_ms_ = kNoDeadline;  // kNoDeadline: timer_ is stopped
  std::unique_ptr<Timer> timer_;
};

}  // namespace cloakroom
