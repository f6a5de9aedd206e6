#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "redis_compat/connections/buffers/replica_holds.h"
#include "redis_compat/connections/connection.h"
#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/connections/reply_writer.h"
#include "redis_compat/dispatch/dispatcher.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Holds replies until replicas have acknowledged their records (a policy's `ack replicas N`), or
/// until other shards have stored the second row of a friendship. On timeout an error replaces the
/// reply. A login whose token is thus never delivered is undone, even after a disconnect.
class AckWaiter {
 public:
  AckWaiter(Dispatcher& dispatcher, const LoopMeter& meter, Scheduler& scheduler,
            const ServerControl& control, ReplyWriter& replies);
  AckWaiter(const AckWaiter&) = delete;
  AckWaiter& operator=(const AckWaiter&) = delete;

  /// Holds the parts of the last command's reply that wait until replicas have record `sequence`.
  void Hold(Connection& connection, uint64_t sequence);
  /// Whether any reply waits for replicas.
  [[nodiscard]] bool waits() const { return waits_; }
  /// Whether any reply waits for a Delivery::poll.
  [[nodiscard]] bool HasPolledReplies() const;
  /// Releases or fails the held replies whose wait is over. This may commit records, so it must run
  /// before the iteration's log write, and not while a script is paused.
  void CheckAcks();
  /// Undoes the failed logins whose undo record could not be written earlier. Must run before any
  /// command can use their sessions.
  void BeginIteration() {
    if (!logins_to_undo_.empty()) [[unlikely]]
      UndoLogins();
  }
  /// Takes over the undelivered tokens of a connection that is about to be destroyed.
  void AdoptTokens(Connection& connection);
  /// Stops writing undo records, for shutdown.
  void Stop() { stopped_ = true; }

  /// For a primary that is handing over its role: ends all waits for replicas at most
  /// Failover::kSettleUs after the first call. Returns true once no reply or undo is pending.
  [[nodiscard]] bool SettleForFailover();
  /// Lifts the limit of SettleForFailover, after the failover has succeeded or failed.
  void EndFailoverLimit() { failover_until_us_ = INT64_MAX; }

 private:
  [[nodiscard]] int64_t DeadlineOf(const ReplicaHold& hold) const;
  [[nodiscard]] std::optional<std::string> Check(ReplicaHold& hold);
  [[nodiscard]] std::optional<std::string> CheckDelivery(const ReplicaHold& hold);
  [[nodiscard]] bool CanUndo() const;
  void UndoLogins();
  void WakeAt(int64_t until_us);

  Dispatcher& dispatcher_;
  const LoopMeter& meter_;
  Scheduler& scheduler_;
  const ServerControl& control_;
  ReplyWriter& replies_;
  bool waits_ = false;
  bool stopped_ = false;
  std::vector<ReplicaHold> orphaned_;             // replies with tokens for disconnected clients
  std::vector<UndeliveredToken> logins_to_undo_;  // undone as soon as the log accepts a record
  std::unique_ptr<Timer> timer_;
  int64_t due_us_ = 0;                     // when timer_ fires; 0: it is stopped
  int64_t failover_until_us_ = INT64_MAX;  // the deadline of SettleForFailover
};

}  // namespace cloakroom
