#include "redis_compat/connections/ack_waiter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/server_control.h"
#include "store/replication/failover.h"

namespace cloakroom {

AckWaiter::AckWaiter(Dispatcher& dispatcher, const LoopMeter& meter, Scheduler& scheduler,
                     const ServerControl& control, ReplyWriter& replies)
    : dispatcher_(dispatcher),
      meter_(meter),
      scheduler_(scheduler),
      control_(control),
      replies_(replies),
      timer_(scheduler.MakeTimer([this] {
        due_us_ = 0;
        scheduler_.RequestIteration();
      })) {}

void AckWaiter::Hold(Connection& connection, uint64_t sequence) {
  const uint64_t epoch = dispatcher_.shard().newest().epoch;
  for (const AckDemand::Awaited& each : dispatcher_.executor().acks().awaited()) {
    const int64_t until_us = each.timeout_ms == 0 ? INT64_MAX
                                                  : dispatcher_.executor().last_reading_us() +
                                                        int64_t{each.timeout_ms} * 1000;
    connection.output.HoldForReplicas({each.from, each.to, each.replicas, epoch, sequence,
                                       each.timeout_ms, until_us, each.undelivered, "", 0,
                                       each.delivery});
    if (each.delivery && each.delivery->poll) ++connection.client.reply.polled;
  }
  waits_ = true;
}

bool AckWaiter::HasPolledReplies() const {
  return std::ranges::any_of(replies_.flushing(), [](const Connection* connection) {
    return connection->client.reply.polled != 0;
  });
}

void AckWaiter::AdoptTokens(Connection& connection) {
  const size_t orphaned = orphaned_.size();
  connection.output.TakeUndelivered(orphaned_);
  if (orphaned_.size() == orphaned) return;
  waits_ = true;
  scheduler_.RequestIteration();
}

void AckWaiter::CheckAcks() {
  waits_ = false;
  // Iterate by index: checking a reply can publish messages, which appends to the list.
  for (size_t i = 0; i < replies_.flushing().size(); ++i) {
    Connection& connection = *replies_.flushing()[i];
    if (!connection.output.awaits_replicas()) continue;
    const bool waits = connection.output.CheckAcks([&](ReplicaHold& hold) {
      std::optional<std::string> error = hold.delivery ? CheckDelivery(hold) : Check(hold);
      if (error && error->starts_with('-')) dispatcher_.meter().CountError(*error);
      if (error && hold.delivery && hold.delivery->poll && --connection.client.reply.polled == 0)
        replies_.Answered(connection, true);
      return error;
    });
    waits_ = waits_ || waits;
  }
  std::vector<ReplicaHold> orphaned = std::exchange(orphaned_, {});
  for (ReplicaHold& hold : orphaned) {
    // The client has disconnected, so a wait without a timeout must not go on forever.
    if (hold.timeout_ms == 0) hold.until_us = 0;
    if (!Check(hold)) orphaned_.push_back(std::move(hold));
  }
  waits_ = waits_ || !orphaned_.empty();
}

/// Returns the deadline for the replicas' acknowledgements. In a cluster, it is extended if a busy
/// node has delayed them.
int64_t AckWaiter::DeadlineOf(const ReplicaHold& hold) const {
  constexpr int64_t kStepUs = 50'000;
  // The maximum extension allows for a busy primary followed by a busy replica.
  constexpr int64_t kExtensionMaxUs = 10'000'000;
  const int64_t now_us = meter_.since_us();
  const bool is_extended = now_us >= hold.until_us && control_.cluster != nullptr &&
                           control_.cluster->WereAcksDelayed(hold.timeout_ms);
  return is_extended ? std::min(now_us + kStepUs, hold.until_us + kExtensionMaxUs) : hold.until_us;
}

/// Checks a reply that waits for replicas. Returns "" to release it, an error to replace it, or
/// nullopt to keep waiting. Disconnected replicas may come back, so the wait lasts until the
/// timeout, or until this node stops being the primary.
std::optional<std::string> AckWaiter::Check(ReplicaHold& hold) {
  Shard& shard = dispatcher_.shard();
  if (hold.error.empty()) {
    const bool is_unsafe = shard.replica_acks().AwaitCommit(hold.sequence);
    const size_t count = is_unsafe ? 0 : shard.replica_acks().CountAt(hold.epoch, hold.sequence);
    if (count >= hold.replicas) return "";
    // During a handover, the old primary keeps replying until its replicas have all records.
    const bool leads = !shard.following() || replies_.HoldsLease();
    const bool ceded = !leads || shard.newest().epoch != hold.epoch;
    const int64_t until_us = std::min(DeadlineOf(hold), failover_until_us_);
    if (!ceded && meter_.since_us() < until_us) {
      WakeAt(until_us);
      return std::nullopt;
    }
    const bool leaves = !ceded && failover_until_us_ < hold.until_us;
    if (leaves && hold.undelivered.elsewhere != nullptr) {
      const SessionKey token = hold.undelivered.token;
      hold.undelivered = *hold.undelivered.elsewhere;
      hold.undelivered.token = token;
    }
    if (hold.undelivered.operation != nullptr && !shard.following()) {
      if (CanUndo())
        hold.undo_record = dispatcher_.executor().UndoLogin(hold.undelivered);
      else
        logins_to_undo_.push_back(hold.undelivered);
    }
    const std::string had = fmt::format("{} of {} replicas had it", count, hold.replicas);
    const std::string_view outcome = hold.undelivered.operation != nullptr
                                         ? hold.undelivered.outcome
                                         : "The change was applied and is not rolled back, but";
    AppendError(hold.error,
                {Code::kVerbatim,
                 ceded    ? fmt::format("NOREPLICAS The change was made, but {} when this server "
                                           "stopped being the primary: it may be lost",
                                        had)
                 : leaves ? fmt::format("NOREPLICAS {} only {} when a failover began", outcome, had)
                          : fmt::format("NOREPLICAS {} only {} within {} ms (ack-timeout-ms)",
                                        outcome, had, hold.timeout_ms)});
  }
  // The error reports that the token was rolled back, so hold it until the rollback is durable.
  if (!shard.HasReached(shard.durability().promised(), hold.undo_record)) return std::nullopt;
  return std::move(hold.error);
}

/// Checks whether a reply that waits for other shards can be released.
std::optional<std::string> AckWaiter::CheckDelivery(const ReplicaHold& hold) {
  const Delivery& delivery = *hold.delivery;
  if (delivery.poll) {
    if (std::optional<std::string> reply = delivery.poll()) return reply;
    if (meter_.since_us() >= hold.until_us)
      return "-UNCERTAIN The command was executed, but other shards have not confirmed it\r\n";
    WakeAt(hold.until_us);
    return std::nullopt;
  }
  if (delivery.pairs_left == 0 && dispatcher_.shard().HasReached(AckLevel::kSafe, delivery.record))
    return "";
  if (delivery.met_full_shard)
    return "-PARTIAL Another shard is out of memory: the change was applied, and will reach it "
           "when it has room\r\n";
  if (meter_.since_us() < hold.until_us) {
    WakeAt(hold.until_us);
    return std::nullopt;
  }
  return fmt::format("-PARTIAL Another shard has not answered within 5 seconds: {}\r\n",
                     delivery.asks_owners
                         ? "some rows may be left, so repeat the command"
                         : "the change was applied, and will reach that shard automatically");
}

/// Whether the log can accept a record that rolls back a token which was never delivered.
bool AckWaiter::CanUndo() const {
  constexpr uint64_t kRecordBytes = 256;
  const Shard& shard = dispatcher_.shard();
  const bool paused =
      control_.clients.paused() != PauseMode::kOff && failover_until_us_ == INT64_MAX;
  return !stopped_ && !shard.loading() && !paused && shard.durability().CanAccept(kRecordBytes);
}

/// Rolls back the logins whose tokens were never delivered. A replica just drops the list, because
/// the primary rolls them back.
void AckWaiter::UndoLogins() {
  const bool mine = !dispatcher_.shard().following();
  if (mine && !CanUndo()) return;
  for (const UndeliveredToken& undelivered : std::exchange(logins_to_undo_, {}))
    if (mine) static_cast<void>(dispatcher_.executor().UndoLogin(undelivered));
}

bool AckWaiter::SettleForFailover() {
  if (!waits_ && logins_to_undo_.empty()) return true;
  if (failover_until_us_ == INT64_MAX) {
    failover_until_us_ = meter_.since_us() + Failover::kSettleUs;
    WakeAt(failover_until_us_);
  }
  return false;
}

void AckWaiter::WakeAt(int64_t until_us) {
  const bool sooner = due_us_ == 0 || until_us < due_us_;
  if (until_us == INT64_MAX || !sooner) return;
  due_us_ = until_us;
  timer_->Start((until_us - meter_.since_us()) / 1000 + 1);
}

}  // namespace cloakroom
