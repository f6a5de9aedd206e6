// The output of a turn: flushing, output limits, and replies that wait for replicas.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/clients/client_greeting.h"
#include "redis_compat/clients/turn.h"
#include "redis_compat/command/error_reply.h"
#include "redis_compat/command/server_control.h"
#include "store/base/log.h"
#include "store/replication/replication.h"

namespace cloakroom {

void Turn::NeedsFlush(Connection& connection) {
  if (connection.flushing) return;
  connection.flushing = true;
  flushing_.push_back(&connection);
}

// Like the reply to a read, a message depends on the newest change before it. So a client that
// hears of a change finds it, even after a crash.
void Turn::Push(Connection& connection, std::string_view message) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  const Shard& shard = dispatcher_.shard();
  std::string& out = connection.output.Writer(pool_);
  const AckLevel level = shard.promised();
  if (level != AckLevel::kMemory && shard.Reached(level) < shard.last_change())
    connection.output.HoldFrom(out.size(), level, shard.last_change());
  out.append(message);
  NeedsFlush(connection);
  if (!in_run_) {
    pushed_late_ = true;
    scheduler_.RequestTurn();
  }
  if (connection.PendingBytes() > kOutputUnchecked) CheckOutputLimit(connection);
}

size_t Turn::LimitedReplyBytes(const Connection& connection) const {
  constexpr size_t kKernelBytes = size_t{8} << 20;  // leave at once, before clients are evicted
  size_t most = kAnyReplyBytes;
  if (const uint64_t hard_bytes = LimitOf(connection).hard_bytes; hard_bytes != 0)
    most = std::clamp<size_t>(hard_bytes, kOutputUnchecked, most);
  if (settings_.clients_memory_max != 0 && !connection.client.no_evict)
    most = std::min(most, ClientMemory::LimitOf(settings_) + kKernelBytes);
  return most;
}

void Turn::CloseForReply(Connection& connection, size_t reply_bytes) {
  const uint64_t hard_bytes = LimitOf(connection).hard_bytes;
  const bool by_own_limit = hard_bytes != 0 && reply_bytes >= hard_bytes;
  Log(LogLevel::kWarning,
      "Client id={} addr={} name={} cmd={} omem={} closed for overcoming of {}.",
      connection.client.id, connection.client.address, connection.client.name,
      connection.client.last_command, reply_bytes,
      by_own_limit ? "output buffer limits" : "maxmemory-clients");
  ++(by_own_limit ? counters_.output_buffer_limit_disconnections : counters_.evicted_clients);
  Close(connection);
}

bool Turn::CheckOutputLimit(Connection& connection) {
  const size_t pending_bytes = connection.PendingBytes();
  // Subscribers and monitors get output without requests, so not serving them does not stop it.
  const bool unasked = connection.client.monitor || connection.client.subscribed();
  const bool hopeless = unasked && TooMuchUnsent(connection);
  if (!hopeless &&
      !connection.watch.Exceeded(LimitOf(connection), pending_bytes, dispatcher_.shard().steady()))
    return false;
  Log(LogLevel::kWarning,
      "Client id={} addr={} name={} cmd={} omem={} closed for overcoming of output buffer limits.",
      connection.client.id, connection.client.address, connection.client.name,
      connection.client.last_command, pending_bytes);
  ++counters_.output_buffer_limit_disconnections;
  Close(connection);
  return true;
}

void Turn::EvictClients() {
  const size_t limit = ClientMemory::LimitOf(settings_);
  while (limit != 0 && client_memory_.bytes() >= limit) {
    Connection* const largest = client_memory_.Largest();
    if (largest == nullptr) return;
    Log(LogLevel::kNotice,
        "Evicting client id={} addr={} name={} cmd={} tot-mem={}: maxmemory-clients",
        largest->client.id, largest->client.address, largest->client.name,
        largest->client.last_command, largest->memory.bytes);
    ++counters_.evicted_clients;
    client_memory_.Forget(*largest);
    Close(*largest);
  }
}

// Stops serving the connection. The flush at the end of the turn decides whether it must wait.
void Turn::Stall(Connection& connection) {
  connection.ParseAgain();
  MoveTo(connection, Queue::kStalled);
}

bool Turn::TooMuchUnsent(const Connection& connection) const {
  const OutputLimit& limit = LimitOf(connection);
  size_t most = std::max<size_t>({kOutputMax, limit.hard_bytes, limit.soft_bytes});
  if (unsent_bytes_ > kOutputTotalMax) most = std::min(most, kOutputEnough);
  return connection.PendingBytes() >= most;
}

void Turn::CloseUnanswered() {
  if (may_answer_ && may_answer_()) return;
  for (Connection* const connection : flushing_) {
    if (connection->leased && connection->PendingBytes() > 0) {
      // The other node answers the client.
      if (connection->client.is_forwarded)
        static_cast<void>(connection->stream().TryWrite({&kRepliesLost, 1}));
      Close(*connection);
    }
    connection->leased = false;  // what follows are the replies of another primary
  }
}

void Turn::Drained(Connection& connection) {
  meter_.Wake();
  ++counters_.writes;  // the kernel had not taken these bytes at once
  NeedsFlush(connection);
  scheduler_.RequestTurn();
}

void Turn::FlushAll() {
  answers_ = !may_answer_ || may_answer_();
  const size_t count = flushing_.size();
  for (size_t i = 0; i < count; ++i) {
    Connection& connection = *flushing_[i];
    connection.flushing = false;
    if (connection.queue == Queue::kClosed) continue;
    Flush(connection);
    const bool waits = connection.leased && !answers_;
    if (connection.output.held() || waits) NeedsFlush(connection);  // the next turn checks it again
  }
  flushing_.erase(flushing_.begin(), flushing_.begin() + static_cast<std::ptrdiff_t>(count));
}

// Flushes connections without a backlog before the backlogs are executed.
void Turn::FlushIdle() {
  answers_ = !may_answer_ || may_answer_();
  size_t kept = 0;
  for (Connection* const connection : flushing_) {
    const bool waits = connection->leased && !answers_;
    if (connection->queue == Queue::kIdle && !connection->output.held() && !waits) {
      connection->flushing = false;
      Flush(*connection);
    } else {
      flushing_[kept++] = connection;
    }
  }
  flushing_.resize(kept);
}

// Replies that wait for replicas (`ack replicas N` of a policy)

void Turn::AwaitReplicas(Connection& connection, uint64_t sequence) {
  const uint64_t epoch = dispatcher_.shard().newest().epoch;
  for (const Dispatcher::Awaited& each : dispatcher_.awaited()) {
    const int64_t until_us = each.timeout_ms == 0
                                 ? INT64_MAX
                                 : dispatcher_.LastReadingUs() + int64_t{each.timeout_ms} * 1000;
    connection.output.HoldForReplicas({each.from, each.to, each.replicas, epoch, sequence,
                                       each.timeout_ms, until_us, each.undelivered, "", 0});
  }
  awaits_replicas_ = true;
}

/// Decides about all replies that wait for replicas. This may make records, so it runs before the
/// turn's records go to the disk. Each connection with such a reply is in flushing_.
void Turn::JudgeReplicas() {
  awaits_replicas_ = false;
  // flushing_ may grow, because this can publish messages.
  for (size_t i = 0; i < flushing_.size(); ++i) {
    Connection& connection = *flushing_[i];
    if (!connection.output.awaits_replicas()) continue;
    const bool waits = connection.output.JudgeReplicas([this](ReplicaHold& hold) {
      std::optional<std::string> error = Judge(hold);
      if (error && !error->empty()) dispatcher_.CountError(*error);
      return error;
    });
    awaits_replicas_ = awaits_replicas_ || waits;
  }
  std::vector<ReplicaHold> orphaned = std::exchange(orphaned_, {});
  for (ReplicaHold& hold : orphaned) {
    // Without a client, the wait must end at some time.
    if (hold.timeout_ms == 0) hold.until_us = 0;
    if (!Judge(hold)) orphaned_.push_back(std::move(hold));
  }
  awaits_replicas_ = awaits_replicas_ || !orphaned_.empty();
}

/// Decides about one reply. Replicas that are disconnected may return, so it waits until its time
/// is over, or until this node ceases to be the primary.
std::optional<std::string> Turn::Judge(ReplicaHold& hold) {
  Shard& shard = dispatcher_.shard();
  if (hold.error.empty()) {
    const bool is_unsafe = shard.copies().Await(hold.sequence);
    const size_t count = is_unsafe ? 0 : shard.replica_acks().CountAt(hold.epoch, hold.sequence);
    if (count >= hold.replicas) return "";
    // The primary of a cluster that hands over answers until its copies have everything.
    const bool leads = !shard.following() || (may_answer_ && may_answer_());
    const bool ceded = !leads || shard.newest().epoch != hold.epoch;
    const int64_t until_us = std::min(hold.until_us, failover_until_us_);
    if (!ceded && meter_.since_us() < until_us) {
      ArmReplicas(until_us);
      return std::nullopt;
    }
    const bool leaves = !ceded && failover_until_us_ < hold.until_us;
    if (leaves && hold.undelivered.elsewhere != nullptr) {
      const SessionKey token = hold.undelivered.token;
      hold.undelivered = *hold.undelivered.elsewhere;
      hold.undelivered.token = token;
    }
    if (hold.undelivered.verb != nullptr && !shard.following()) {
      if (CanSettle())
        hold.settled = dispatcher_.Settle(hold.undelivered);
      else
        unsettled_.push_back(hold.undelivered);
    }
    const std::string had = fmt::format("{} of {} replicas had it", count, hold.replicas);
    const std::string_view outcome = hold.undelivered.verb != nullptr
                                         ? hold.undelivered.outcome
                                         : "The change was made and stays, but";
    AppendError(hold.error,
                {Code::kVerbatim,
                 ceded    ? fmt::format("NOREPLICAS The change was made, but {} when this server "
                                           "ceased to be the primary: it may be lost",
                                        had)
                 : leaves ? fmt::format("NOREPLICAS {} only {} when a failover began", outcome, had)
                          : fmt::format("NOREPLICAS {} only {} within {} ms (ack-timeout-ms)",
                                        outcome, had, hold.timeout_ms)});
  }
  // The error tells what was done about the token, so it must be as durable as any reply.
  if (!shard.HasReached(shard.promised(), hold.settled)) return std::nullopt;
  return std::move(hold.error);
}

/// Whether a record can be made for a token that no client will get.
bool Turn::CanSettle() const {
  constexpr uint64_t kRecordBytes = 256;
  const Shard& shard = dispatcher_.shard();
  const bool paused = control_.paused() != PauseMode::kOff && failover_until_us_ == INT64_MAX;
  return !stopped_ && !shard.loading() && !paused && shard.CanAccept(kRecordBytes);
}

/// Settles the remaining tokens, before a command can use their sessions. On a replica, the primary
/// does it.
void Turn::SettleRest() {
  const bool mine = !dispatcher_.shard().following();
  if (mine && !CanSettle()) return;
  for (const UndeliveredToken& undelivered : std::exchange(unsettled_, {}))
    if (mine) static_cast<void>(dispatcher_.Settle(undelivered));
}

bool Turn::SettleForFailover() {
  if (!awaits_replicas_ && unsettled_.empty()) return true;
  if (failover_until_us_ == INT64_MAX) {
    failover_until_us_ = meter_.since_us() + Failover::kSettleUs;
    ArmReplicas(failover_until_us_);
  }
  return false;
}

void Turn::ArmReplicas(int64_t until_us) {
  const bool sooner = replicas_due_us_ == 0 || until_us < replicas_due_us_;
  if (until_us == INT64_MAX || !sooner) return;
  replicas_due_us_ = until_us;
  replicas_timer_->Start((until_us - meter_.since_us()) / 1000 + 1);
}

void Turn::Flush(Connection& connection) {
  if (connection.leased && !answers_) [[unlikely]]
    return;
  const Shard& shard = dispatcher_.shard();
  const size_t sent_bytes = connection.output.Flush(
      connection.stream(), pool_,
      [&shard](AckLevel level, uint64_t sequence) { return shard.HasReached(level, sequence); });
  if (sent_bytes > 0) ++counters_.writes;
  connection.client.net_output_bytes += sent_bytes;
  counters_.net_output_bytes += sent_bytes;

  const size_t pending_bytes = connection.PendingBytes();
  if (pending_bytes == 0) connection.leased = false;
  unsent_bytes_ += pending_bytes - connection.counted_output;
  connection.counted_output = pending_bytes;
  // Requests that are left from an earlier turn are in memory of the connection's own.
  if (!connection.touched && connection.input().own_bytes() > 0) connection.LeaveArena();
  client_memory_.Count(connection);
  if (connection.queue == Queue::kClosing && pending_bytes == 0 &&
      connection.forwarded_bytes == 0) {
    Close(connection);
  } else if (connection.queue == Queue::kStalled) {
    const bool wait = TooMuchUnsent(connection);
    connection.SetReading(!wait);
    if (!wait) MoveTo(connection, Queue::kBacklog);
  }
}

}  // namespace cloakroom
