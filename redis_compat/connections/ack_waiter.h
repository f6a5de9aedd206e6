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

/// Holds replies until replicas have acknowledged their records (`ack replicas N` of a policy), or
/// until other shards have the second rows of friendships. If they do not in time, an error
/// replaces the reply. A login whose token nobody gets then is undone, even if its client has gone.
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
  /// Decides about all replies that wait. This may make records, so it runs before the turn's
  /// records go to the disk, and not while a script is paused.
  void CheckAcks();
  /// Undoes the logins for which no record could be made when their wait failed. Called before a
  /// command can use their sessions.
  void BeginTurn() {
    if (!logins_to_undo_.empty()) [[unlikely]]
      UndoLogins();
  }
  /// Takes over the new tokens of a connection that is about to be destroyed.
  void AdoptTokens(Connection& connection);
  /// Makes no more records, because the server stops.
  void Stop() { stopped_ = true; }

  /// Limits how long replies wait for replicas, because this node hands the primary's role over.
  /// From the first call on, they wait for at most Failover::kSettleUs.
  ///   returns  whether no reply waits any more, and no login is left to undo
  [[nodiscard]] bool SettleForFailover();
  /// Ends the limit of SettleForFailover, because the failover has succeeded or failed.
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
  std::vector<ReplicaHold> orphaned_;  // replies with tokens, to clients that have disconnected
  std::vector<UndeliveredToken> logins_to_undo_;  // as soon as the log takes a record
  std::unique_ptr<Timer> timer_;
  int64_t due_us_ = 0;                     // when timer_ fires; 0: it is stopped
  int64_t failover_until_us_ = INT64_MAX;  // replies wait for replicas at most until then
};

}  // namespace cloakroom
