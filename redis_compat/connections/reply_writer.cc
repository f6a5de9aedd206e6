#include "redis_compat/connections/reply_writer.h"

#include <algorithm>

#include "redis_compat/connections/client_greeting.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {

ReplyWriter::ReplyWriter(Dispatcher& dispatcher, LoopMeter& meter, Scheduler& scheduler,
                         const Settings& settings, ConnectionQueues& queues,
                         ClientMemory& client_memory, ConnectionCounters& counters)
    : shard_(dispatcher.shard()),
      errors_(dispatcher.meter()),
      meter_(meter),
      scheduler_(scheduler),
      settings_(settings),
      queues_(queues),
      client_memory_(client_memory),
      counters_(counters) {}

// A pushed message, like the reply to a read, is held until the latest change is durable. A client
// that is notified of a change can therefore read it, even after a crash.
void ReplyWriter::Push(Connection& connection, std::string_view message) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  const AckLevel level = shard_.durability().ReadLevel();
  if (level != AckLevel::kMemory && shard_.Reached(level) < shard_.last_change())
    connection.output.HoldFrom(connection.output.size(), level, shard_.last_change());
  if (const ReplicaAcks& acks = shard_.replica_acks(); acks.readers_lag())
    connection.output.HoldFrom(connection.output.size(), AckLevel::kReaders, acks.session_change());
  if (!AppendMessage(connection, message)) return;
  if (!connection.flushing) ++receivers_;
  NeedsFlush(connection);
  if (!in_iteration_) {
    pushed_late_ = true;
    scheduler_.RequestIteration();
  }
  // This bound spares a cache miss in the stream of each subscriber.
  const size_t pending_max =
      connection.counted_output + connection.output.size() + connection.output.queued_bytes();
  if (pending_max > kOutputUnchecked && connection.PendingBytes() > kOutputUnchecked)
    CheckOutputLimit(connection, !connection.client.options.takes_dump);
}

/// Appends a message to a client's output. When client buffers use a lot of memory, subscribers
/// share one copy of a large message. Returns false if the client was closed.
bool ReplyWriter::AppendMessage(Connection& connection, std::string_view message) {
  BufferBudget& budget = client_memory_.budget();
  const ClientState& client = connection.client;
  if (message.size() < kOutputUnchecked || !budget.limited() || client.options.takes_dump ||
      connection.output.awaits_replicas() ||
      budget.used() - client.usage.buffer_bytes <= BufferBudget::kReservedBytes) {
    if (!AdmitMessage(connection, message.size())) return false;
    connection.output.Writer(pool_).append(message);
    return true;
  }
  std::weak_ptr<const std::string>& last = shared_[client.protocol == 3 ? 1 : 0];
  std::shared_ptr<const std::string> copy = last.lock();
  const size_t allocated = copy && *copy == message ? 0 : AllocationSize(message.size() + 1);
  if (!AdmitGrowth(connection, message.size(), allocated + OutputBuffer::kSharedPieceBytes))
    return false;
  if (allocated > 0) last = copy = budget.Share(message, allocated);
  connection.output.AppendShared({.owner = copy, .bytes = *copy});
  client_memory_.Count(connection);
  return true;
}

// The client is charged for the whole value, which it keeps in memory if the key changes.
void ReplyWriter::InsertValue(Connection& connection, size_t at, SharedBytes value) {
  constexpr std::string_view kEnd = "\r\n";
  std::string& out = connection.output.Writer(pool_);
  DCHECK(std::string_view(out).substr(at).starts_with(kEnd));
  if (connection.output.awaits_replicas()) {
    out.insert(at, value.bytes);
    return;
  }
  const std::string later = out.substr(at + kEnd.size());
  out.resize(at);
  const size_t charged_bytes = value.owner->block_bytes + OutputBuffer::kSharedPieceBytes;
  connection.output.AppendShared(
      {client_memory_.budget().Borrow(std::move(value.owner)), value.bytes, kEnd, charged_bytes});
  connection.output.Writer(pool_) += later;
}

void ReplyWriter::ExpectMore(Connection& connection) {
  constexpr size_t kPartOfBuffers = 8;
  constexpr size_t kPartOfMemory = 64;
  size_t bytes_max = 2 * kOutputEnough + kOutputUnchecked;
  if (BufferBudget& budget = client_memory_.budget(); budget.limited())
    bytes_max = std::min(bytes_max, budget.CapacityFor(connection.client) / kPartOfBuffers);
  if (shard_.budget().limited())
    bytes_max = std::min<size_t>(bytes_max, shard_.budget().limit() / kPartOfMemory);
  pool_.Widen(connection.output.Writer(pool_), bytes_max);
}

void ReplyWriter::CloseAfterReply(Connection& connection) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  if (connection.queue == Queue::kScript) return queues_.Close(connection);
  connection.SetReading(false);
  connection.closing_since_ms = shard_.steady();
  queues_.MoveTo(connection, Queue::kClosing);
  NeedsFlush(connection);
}

void ReplyWriter::CloseWithError(Connection& connection, std::string_view error) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  errors_.CountError(error);
  connection.output.Writer(pool_).append(error);
  CloseAfterReply(connection);
}

void ReplyWriter::RefuseConnection(Connection& connection, std::string_view error) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  ++counters_.refused_connections;
  CloseWithError(connection, error);
}

size_t ReplyWriter::LimitedReplyBytes(const Connection& connection) const {
  // An allowance for output that the kernel accepts immediately, before clients are evicted.
  constexpr size_t kKernelBytes = size_t{8} << 20;
  size_t most = kAnyReplyBytes;
  if (const uint64_t hard_bytes = LimitOf(connection).hard_bytes; hard_bytes != 0)
    most = std::clamp<size_t>(hard_bytes, kOutputUnchecked, most);
  if (ClientMemory::LimitOf(settings_) != 0 && !connection.client.options.no_evict)
    most = std::min(most, ClientMemory::LimitOf(settings_) + kKernelBytes);
  return most;
}

void ReplyWriter::CloseForReply(Connection& connection, size_t reply_bytes) {
  const uint64_t hard_bytes = LimitOf(connection).hard_bytes;
  const bool by_own_limit = hard_bytes != 0 && reply_bytes >= hard_bytes;
  Log(LogLevel::kWarning,
      "Client id={} addr={} name={} cmd={} omem={} closed for overcoming of {}.",
      connection.client.id, connection.client.origin.address, connection.client.options.name,
      connection.client.usage.last_command, reply_bytes,
      by_own_limit ? "output buffer limits" : "maxmemory-clients");
  ++(by_own_limit ? counters_.output_buffer_limit_disconnections : counters_.evicted_clients);
  queues_.Close(connection);
}

bool ReplyWriter::CheckOutputLimit(Connection& connection, bool is_pushed) {
  const size_t pending_bytes = connection.PendingBytes();
  // Subscribers and monitors get output without sending requests, so throttling their requests does
  // not limit their buffers.
  const bool unasked =
      is_pushed || connection.client.options.monitor || connection.client.subscribed();
  const bool hopeless = unasked && TooMuchUnsent(connection);
  if (!hopeless && !connection.watch.Exceeded(LimitOf(connection), pending_bytes, shard_.steady()))
    return false;
  Log(LogLevel::kWarning,
      "Client id={} addr={} name={} cmd={} omem={} closed for overcoming of output buffer limits.",
      connection.client.id, connection.client.origin.address, connection.client.options.name,
      connection.client.usage.last_command, pending_bytes);
  ++counters_.output_buffer_limit_disconnections;
  queues_.Close(connection);
  return true;
}

bool ReplyWriter::TooMuchUnsent(const Connection& connection) const {
  const OutputLimit& limit = LimitOf(connection);
  size_t most = std::max<size_t>({kOutputMax, limit.hard_bytes, limit.soft_bytes});
  if (unsent_bytes_ > kOutputTotalMax) most = std::min(most, kOutputEnough);
  return connection.PendingBytes() >= most;
}

bool ReplyWriter::AdmitMessage(Connection& connection, size_t bytes) {
  if (!client_memory_.budget().limited() || connection.client.options.takes_dump) return true;
  std::string& out = connection.output.Writer(pool_);
  const size_t size = out.size() + bytes;
  if (size <= out.capacity()) return true;
  const size_t growth = std::max(size, 2 * out.capacity());
  if (!AdmitGrowth(connection, bytes, AllocationSize(growth))) return false;
  out.reserve(growth);
  client_memory_.Count(connection);
  return true;
}

/// Whether the output buffer may grow by `allocated` bytes to hold a message of `bytes`. If not,
/// closes the client.
bool ReplyWriter::AdmitGrowth(Connection& connection, size_t bytes, size_t allocated) {
  BufferBudget& budget = client_memory_.budget();
  const ClientState& client = connection.client;
  const size_t pending = connection.PendingBytes();
  const bool keeps_up = connection.stream().Unwritten() == 0 || pending <= 2 * bytes;
  const size_t available = client.options.no_evict ? budget.HardCapacity()
                           : keeps_up              ? budget.BurstCapacityFor(client)
                                                   : budget.CapacityFor(client);
  const bool is_small =
      pending + bytes <= BufferBudget::kSmallBytes &&
      (budget.HardCapacity() > 0 || budget.used() <= BufferBudget::kReservedBytes);
  // Require headroom in proportion to the client's backlog, so the slowest client is closed first.
  if (is_small || allocated + pending / 2 <= available) return true;
  CloseForReply(connection, pending + bytes);
  return false;
}

size_t ReplyWriter::OutputShare() const {
  return std::max(kOutputUnchecked, client_memory_.budget().CapacityWithin(2) / 2);
}

bool ReplyWriter::IsThrottled(const Connection& connection) const {
  return connection.PendingBytes() >= OutputShare() && !TakeBurst(connection);
}

bool ReplyWriter::TakeBurst(const Connection& connection) const {
  if (MayReadAhead(connection) || TooMuchUnsent(connection) ||
      connection.client.origin.is_forwarded)
    return false;
  BufferBudget& budget = client_memory_.budget();
  return budget.HardCapacity() >= 3 * connection.output.size() &&
         budget.TakePipelineBurst(connection.client, connection.PendingBytes());
}

bool ReplyWriter::MayReadAhead(const Connection& connection) const {
  const size_t most = std::min<size_t>({client_memory_.budget().CapacityWithin(3) / 4, kOutputMax,
                                        settings_.query_buffer_bytes_max / 2});
  return connection.input().size() <= std::max(most, BufferBudget::kSmallBytes / 2) &&
         !TooMuchUnsent(connection);
}

void ReplyWriter::CloseUnanswered() {
  if (HoldsLease() || InjectBug(Bug::kServesLate)) return;
  for (Connection* const connection : flushing_) {
    if (connection->leased && connection->PendingBytes() > 0) {
      // Tell the forwarding node that the replies are lost, so that it can answer its client.
      if (connection->client.origin.is_forwarded)
        static_cast<void>(connection->stream().TryWrite({&kRepliesLost, 1}));
      queues_.Close(*connection);
    }
    // Any later replies come from another primary, so they do not depend on this node's lease.
    connection->leased = false;
  }
}

void ReplyWriter::CloseHeld() {
  for (Connection* const connection : flushing_)
    if (connection->output.held()) queues_.Close(*connection);
}

void ReplyWriter::Answered(Connection& connection, bool continues) {
  if (connection.queue == Queue::kClosed) return;
  meter_.Wake();
  NeedsFlush(connection);
  scheduler_.RequestIteration();
  if (connection.PendingBytes() > kOutputUnchecked && CheckOutputLimit(connection)) return;
  if (!continues || connection.queue != Queue::kForwarding) return;
  queues_.Resume(connection);
}

void ReplyWriter::EndForwarded(Connection& connection) {
  if (connection.queue == Queue::kClosed || connection.queue == Queue::kClosing) return;
  // The client's script is still running and its outcome is unknown, so close without kFarewell.
  if (connection.queue == Queue::kScript) return queues_.Close(connection);
  // With no reply pending, as for a blocked command, kFarewell can be sent without the lease.
  if (connection.PendingBytes() == 0) connection.leased = false;
  const bool has_begun = connection.client.wait.has_call();
  connection.output.Writer(pool_).push_back(has_begun ? kRepliesLost : kFarewell);
  CloseAfterReply(connection);
}

void ReplyWriter::Drained(Connection& connection) {
  meter_.Wake();
  ++counters_.writes;  // count the deferred write that has just completed
  NeedsFlush(connection);
  scheduler_.RequestIteration();
}

void ReplyWriter::FlushIdle() {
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
  receivers_ = 0;
}

void ReplyWriter::EndIteration() {
  if (before_sending_ && !flushing_.empty()) before_sending_();
  answers_ = !may_answer_ || may_answer_();
  const size_t count = flushing_.size();
  for (size_t i = 0; i < count; ++i) {
    Connection& connection = *flushing_[i];
    connection.flushing = false;
    if (connection.queue == Queue::kClosed) continue;
    Flush(connection);
    const bool waits = connection.leased && !answers_;
    // Retry held replies in the next iteration.
    if (connection.output.held() || waits) NeedsFlush(connection);
  }
  flushing_.erase(flushing_.begin(), flushing_.begin() + static_cast<std::ptrdiff_t>(count));
  in_iteration_ = false;
}

void ReplyWriter::Flush(Connection& connection) {
  if (connection.leased && !answers_ && !InjectBug(Bug::kServesLate)) [[unlikely]]
    return;
  const size_t sent_bytes = connection.output.Flush(
      connection.stream(), pool_,
      [this](AckLevel level, uint64_t sequence) { return shard_.HasReached(level, sequence); });
  connection.notices.AfterFlush(connection);
  if (sent_bytes > 0) ++counters_.writes;
  connection.client.usage.net_output_bytes += sent_bytes;
  counters_.net_output_bytes += sent_bytes;

  const size_t pending_bytes = connection.PendingBytes();
  if (pending_bytes == 0) connection.leased = false;
  unsent_bytes_ += pending_bytes - connection.counted_output;
  connection.counted_output = pending_bytes;
  // Requests left from an earlier iteration are in the connection's private memory.
  if (!connection.touched && connection.input().own_bytes() > 0) connection.LeaveArena();
  client_memory_.Count(connection);
  if (connection.queue == Queue::kClosing && pending_bytes == 0 &&
      connection.forwarded_bytes == 0) {
    queues_.Close(connection);
  } else if (connection.queue == Queue::kStalled) {
    const bool wait = TooMuchUnsent(connection) || IsThrottled(connection);
    connection.SetReading(!wait || MayReadAhead(connection));
    if (!wait) queues_.MoveTo(connection, Queue::kBacklog);
  } else if (connection.queue == Queue::kForwarding &&
             connection.client.wait.pop_stage() == Wait::Pop::kNone) {
    connection.SetReading(connection.AwaitsReader() ? MayReadAhead(connection)
                                                    : connection.ReadsWhileSuspended());
  }
}

void ReplyWriter::Forget(Connection& connection) {
  if (connection.flushing) std::erase(flushing_, &connection);
  unsent_bytes_ -= connection.counted_output;
}

}  // namespace cloakroom
