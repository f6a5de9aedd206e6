#include "redis_compat/connections/iteration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/connections/client_greeting.h"
#include "redis_compat/connections/refusals.h"
#include "redis_compat/resp/command_text.h"
#include "redis_compat/tracking/tracking.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// An entry stores its key size and value size in 32 bits each.
constexpr uint64_t kArgBytesMax = UINT32_MAX;
// A request of at least this size triggers an immediate recount of the client's memory.
constexpr size_t kLargeRequest = size_t{64} << 10;
// An argument buffer above this capacity is freed before the next group of requests.
constexpr size_t kArgsKept = size_t{64} << 10;
// About the time of one send to a client.
constexpr int64_t kSendUs = 8;
// The work budget for expiring entries before an iteration executes commands.
constexpr size_t kDueBudget = 256;

/// Whether a new group of requests would probably overrun a time limit. Its remaining requests
/// would then be parsed and hashed again, and a pipeline's replies would need a second send.
bool IsNearlyUsed(int64_t used_us, int64_t limit_us) { return 3 * used_us >= 2 * limit_us; }

// Detects cross-protocol attacks: a browser that is tricked into posting a form to this server
// sends lines that start with POST or Host:.
bool IsHttp(std::string_view arg) {
  return EqualsIgnoreCase(arg, "POST") || EqualsIgnoreCase(arg, "HOST:");
}

/// Whether the command may be slow, and would be retried on the next primary after a failover.
bool MayStallNextPrimary(const Command* command) {
  if (command == nullptr || (command->spec->flags & kFast) != 0) return false;
  return IsRepeatable(*command->spec) || command->spec->routing.asks_all();
}

/// Tells the watchdog which request is running, in the form that the forwarding node stores. For
/// EXEC, that is the whole transaction.
void NameRunningRequest(ClusterControl& cluster, const Command& command, Connection& connection,
                        size_t size_bytes) {
  if ((command.spec->flags & kRunsQueue) == 0)
    return cluster.SetRunningRequest(connection.input().unread().substr(0, size_bytes));
  const MultiQueue& queue = connection.client.multi.queue;
  if (queue.AnyHas(kWrite | kMayReplicate)) return;  // a transaction that writes is never retried
  std::string bytes = "MULTI\r\n";
  queue.ForEach([&bytes](const Command& /*each*/, Args args) { AppendCommand(bytes, args.all()); });
  cluster.SetRunningRequest(bytes += "EXEC\r\n");
}

/// Whether commands must wait for a congested log. A replica's clients do not write to the log, so
/// they keep running while its disk is behind.
bool WaitsForLog(const Shard& shard) {
  return shard.durability().Congested() && !shard.following();
}

}  // namespace

Iteration::Iteration(Dispatcher& dispatcher, LoopMeter& meter, Scheduler& scheduler,
                     const ServerControl& control, const Settings& settings,
                     std::function<void(Connection&)> destroy)
    : dispatcher_(dispatcher),
      meter_(meter),
      control_(control),
      settings_(settings),
      destroy_(std::move(destroy)),
      client_memory_(dispatcher.executor().buffers(), settings),
      queues_(scheduler),
      replies_(dispatcher, meter, scheduler, settings, queues_, client_memory_, counters_),
      acks_(dispatcher, meter, scheduler, control, replies_),
      waiters_(scheduler, dispatcher.shard(), queues_),
      blocked_(dispatcher, waiters_, queues_, replies_) {}

bool Iteration::Run() {
  executed_ = 0;
  late_ = false;
  meter_.Wake();
  ++iteration_;
  shared_ = meter_.since_us() < shared_until_us_;
  dispatcher_.shard().BeginIteration();
  DateInput();
  replies_.BeginIteration();
  if (dispatcher_.services().key_events().HasExpiryListeners()) [[unlikely]]
    EndDue();
  acks_.BeginIteration();
  waiters_.Wake(await::Capacity{});
  while (Connection* const connection = waiters_.FirstTimedOut())
    if (!Unblock(*connection, false)) waiters_.Wake(*connection);
  if (blocked_.any_ready() && !pauses_) [[unlikely]]
    ServeBlocked();
  bool flushed = false;
  while (!late_ && !stopped_ && !pauses_ && !WaitsForLog(dispatcher_.shard())) {
    if (!flushed && executed_ > 0 && queues_.Empty(Queue::kFresh) &&
        !queues_.Empty(Queue::kBacklog)) {
      replies_.FlushIdle();
      flushed = true;
    }
    FillGroup();
    if (visits_.empty()) break;
    if (items_.size() > 1) {  // for a single request, prefetching saves nothing
      for (const Item& item : items_)
        if (!item.malformed) dispatcher_.PrefetchBucket(item.prepared);
      for (const Item& item : items_)
        if (!item.malformed) dispatcher_.PrefetchEntry(item.prepared);
    }
    ExecuteGroup();
    AfterGroup();
    if (IsNearlyUsed(UsedUs(), kIterationMaxUs)) break;
  }
  while (Connection* const connection = queues_.First(Queue::kExhausted))
    queues_.MoveTo(*connection, Queue::kBacklog);
  if (acks_.waits() && queues_.Empty(Queue::kScript)) [[unlikely]]
    acks_.CheckAcks();
  dispatcher_.shard().EndIteration();
  replies_.EndIteration();
  EmptyArena();
  evictor_.EndIteration();
  DestroyClosed();
  client_memory_.ReportTo(dispatcher_.shard());
  arena_.Reset(client_memory_.budget().HardCapacity() / 4);
  // A congested log requests the next iteration itself, once it has caught up.
  return !stopped_ && !WaitsForLog(dispatcher_.shard()) &&
         (!queues_.Empty(Queue::kFresh) || !queues_.Empty(Queue::kBacklog) ||
          waiters_.AnyAwaitsMemory() || blocked_.any_ready());
}

void Iteration::RunBusy() {
  meter_.Wake();
  executed_ = 0;
  late_ = false;
  ++iteration_;
  DateInput();
  replies_.BeginIteration();
  for (uint32_t served = 0; served < kGroup && dispatcher_.answers_while_busy(); ++served) {
    Connection* const connection = Pick();
    if (connection == nullptr) break;
    AnswerBusy(*connection);
  }
  Connection& connection = *queues_.First(Queue::kScript);
  std::string& out = connection.output.Writer(replies_.pool());
  const bool marks = connection.client.origin.takes_write_marks;
  const size_t mark = marks ? BeginMark(nullptr, out) : 0;
  const size_t start = out.size();
  const uint64_t newest = dispatcher_.shard().newest().sequence;
  const auto outcome = dispatcher_.ContinueScript(out);
  if (marks) EndMark(connection.client, mark, out);
  if (outcome) {
    if (connection.client.origin.is_forwarded) control_.cluster->SetRunningRequest({});
    queues_.MoveTo(connection, Queue::kRunning);
    replies_.NeedsFlush(connection);
    // A flush during the pause has cleared the mark that Execute() set. A script that has only read
    // needs none, because the state has not changed since it began.
    const bool has_written = dispatcher_.shard().newest().sequence != newest;
    if (is_primary_ && has_written && !InjectBug(Bug::kScriptLosesLease)) connection.leased = true;
    Finish(connection, *outcome, start);
    if (queues_.TakeDeferredClose()) queues_.Close(connection);
    if (connection.queue == Queue::kRunning) queues_.MoveTo(connection, Queue::kBacklog);
    waiters_.Wake(await::Event::kScriptEnded);
  }
  replies_.EndIteration();
  EmptyArena();
  DestroyClosed();
  arena_.Reset(client_memory_.budget().HardCapacity() / 4);
}

/// The time from the start of the iteration to the end of the latest command.
int64_t Iteration::UsedUs() const {
  return dispatcher_.executor().last_reading_us() - meter_.since_us() - FreeUs();
}

/// How much longer than its limits this iteration may execute. Its end costs a send for each
/// subscriber that has got a message, which a burst of messages would otherwise pay for each.
int64_t Iteration::FreeUs() const { return static_cast<int64_t>(replies_.receivers()) * kSendUs; }

void Iteration::DateInput() {
  for (Connection* const connection : touched_) connection->DateInput(dispatcher_.shard().steady());
}

void Iteration::AnswerBusy(Connection& connection) {
  // A suspended command may already have had effects, so it waits instead of failing with BUSY.
  if (connection.client.wait.suspended()) {
    connection.client.wait.reason = await::Event::kScriptEnded;
    return waiters_.Suspend(connection);
  }
  items_.clear();
  visits_.clear();
  args_.Clear();
  Parse(connection);
  for (Item& item : items_) {
    if (connection.queue != Queue::kRunning) break;
    if (forwarder_ != nullptr && Forwards(item)) continue;
    if (item.malformed) {
      EndMalformed(connection);
      break;
    }
    dispatcher_.ExecuteWhileBusy(connection.client, ArgsOf(item), item.prepared,
                                 connection.output.Writer(replies_.pool()));
    ++executed_;
    ++connection.taken;
    connection.Executed(item.bytes);
    replies_.NeedsFlush(connection);
    if (connection.client.options.close_after_reply) replies_.CloseAfterReply(connection);
  }
  AfterGroup();
}

// Expires overdue entries, so that a client gets the `expired` event before it sees that the key is
// gone. Nothing expires during CLIENT PAUSE.
void Iteration::EndDue() {
  Shard& shard = dispatcher_.shard();
  if (!stopped_ && !shard.loading() && control_.clients.paused() == PauseMode::kOff)
    shard.EndDue(kDueBudget);
  dispatcher_.services().tracking().Step();
}

Connection* Iteration::Pick() {
  Connection* const fresh = queues_.First(Queue::kFresh);
  Connection* const backlog = executed_ < kRequestsMax ? queues_.First(Queue::kBacklog) : nullptr;
  if (fresh == nullptr || backlog == nullptr) return fresh != nullptr ? fresh : backlog;
  return ++picks_ % 4 == 0 ? backlog : fresh;
}

void Iteration::FillGroup() {
  items_.clear();
  visits_.clear();
  args_.Clear();
  // Swap with an empty vector to release the capacity, which assignment would keep.
  if (args_.views.capacity() > kArgsKept) std::vector<std::string_view>().swap(args_.views);
  // A connection joins only a group that is less than half full, so a short pipeline stays whole.
  while (items_.size() < kGroup / 2) {
    Connection* const connection = Pick();
    if (connection == nullptr) return;
    Parse(*connection);
  }
}

void Iteration::Parse(Connection& connection) {
  Visit visit{&connection, true, connection.queue == Queue::kFresh};
  queues_.MoveTo(connection, Queue::kRunning);
  RecordServed(connection, visit.fresh);
  const RequestLimits limits{
      .arg_bytes_max = static_cast<int64_t>(std::min(settings_.bulk_bytes_max, kArgBytesMax)),
      .unauthenticated = !connection.client.auth.logged_in && control_.users.PasswordRequired()};
  // Parse one request at a time before authentication, because AUTH changes the size limits.
  const size_t items_max = limits.unauthenticated ? items_.size() + 1 : kGroup;
  const size_t items_before = items_.size();
  while (items_.size() < items_max) {
    Item item{&connection, args_.views.size(), 0, 0, false, {}};
    if (ParseItem(item, limits) == RequestParser::Status::kNeedMore) {
      visit.more = false;
      if (items_.size() > items_before)
        items_.back().bytes += item.bytes;
      else
        connection.Executed(item.bytes);
      break;
    }
    items_.push_back(item);
    if (item.malformed) break;
  }
  visits_.push_back(visit);
  if (connection.over_limit) [[unlikely]]
    Admit(connection, items_before);
}

/// Parses the next request of the item's connection, and prepares it.
inline RequestParser::Status Iteration::ParseItem(Item& item, const RequestLimits& limits) {
  const RequestParser::Status status = item.connection->ParseNext(limits, args_, item.bytes);
  if (status == RequestParser::Status::kNeedMore) return status;
  item.malformed = status != RequestParser::Status::kRequest;
  item.arg_count = args_.views.size() - item.first_arg;
  if (!item.malformed) item.prepared = dispatcher_.Prepare(item.connection->client, ArgsOf(item));
  return status;
}

/// Refuses a connection above maxclients if it sends any command other than REPLICATE or AUTH.
void Iteration::Admit(Connection& connection, size_t first_item) {
  const auto first = items_.begin() + static_cast<std::ptrdiff_t>(first_item);
  const bool follows = std::all_of(first, items_.end(), [](const Item& item) {
    const Command* const command = item.prepared.command;
    return command != nullptr && (command->spec->flags & kAboveMaxClients) != 0;
  });
  if (follows) return;
  items_.erase(first, items_.end());
  replies_.RefuseConnection(connection, kTooManyClients);
}

void Iteration::RecordServed(Connection& connection, bool fresh) {
  if (connection.client.id != last_id_) {
    last_id_ = connection.client.id;
    shared_until_us_ = meter_.since_us() + kAloneUs;
  }
  connection.share_us = !shared_ ? kIterationMaxUs : fresh ? kFreshUs : kBacklogUs;
  if (connection.iteration == iteration_) return;
  connection.iteration = iteration_;
  connection.used_us = 0;
}

Args Iteration::ArgsOf(const Item& item) const {
  return Args(std::span(args_.views).subspan(item.first_arg, item.arg_count));
}

void Iteration::ExecuteGroup() {
  for (Item& item : items_) {
    if (item.connection->queue != Queue::kRunning) continue;
    const bool exhausted = item.connection->used_us - FreeUs() >= item.connection->share_us;
    if (late_ || stopped_ || exhausted) {
      item.connection->ParseAgain();
      queues_.MoveTo(*item.connection, exhausted ? Queue::kExhausted : Queue::kBacklog);
      continue;
    }
    if (forwarder_ != nullptr && Forwards(item)) [[unlikely]]
      continue;
    if (item.malformed)
      EndMalformed(*item.connection);
    else
      Execute(item);
    if (blocked_.any_ready()) [[unlikely]]
      ServeBlocked();
  }
}

void Iteration::Execute(const Item& item) {
  Connection& connection = *item.connection;
  const Args args = ArgsOf(item);
  if (item.prepared.command == nullptr && IsHttp(args[0])) [[unlikely]] {
    Log(LogLevel::kWarning,
        "Client {} sent HTTP, possibly a cross-protocol attack through a browser. Connection "
        "closed.",
        connection.client.origin.address);
    queues_.Close(connection);
    return;
  }

  if (is_primary_) RecordLease(item);
  std::string& out = connection.output.Writer(replies_.pool());
  size_t mark = std::string::npos;
  if (connection.client.origin.takes_write_marks) [[unlikely]]
    mark = BeginMark(item.prepared.command, out);
  const size_t start = out.size();
  connection.client.reply.bytes_max = start + replies_.ReplyBytesMax(connection);
  const bool was_blocked = connection.client.is_blocked();
  const bool is_watched =
      connection.client.origin.is_forwarded && MayStallNextPrimary(item.prepared.command);
  if (is_watched)
    NameRunningRequest(*control_.cluster, *item.prepared.command, connection, item.bytes);
  const Dispatcher::Outcome outcome =
      dispatcher_.Execute(connection.client, args, item.prepared, out);
  if (is_watched && !outcome.busy) control_.cluster->SetRunningRequest({});
  if (mark != std::string::npos) [[unlikely]]
    EndMark(connection.client, mark, out);
  if (was_blocked && !connection.client.is_blocked()) [[unlikely]]
    blocked_.Remove(connection);
  late_ = UsedUs() > kIterationMaxUs;
  if (outcome.postponed) [[unlikely]] {
    Suspend(item, Queue::kSuspended);
    replies_.NeedsFlush(connection);
    return;
  }
  ++executed_;
  ++connection.taken;
  connection.Executed(item.bytes);
  replies_.NeedsFlush(connection);
  if (outcome.busy) [[unlikely]] {
    connection.ParseAgain();
    queues_.MoveTo(connection, Queue::kScript);
    late_ = true;
    return;
  }
  if (item.bytes >= kLargeRequest) [[unlikely]] {
    // Recount the client's memory now that the large request has been consumed.
    client_memory_.Count(connection);
    client_memory_.ReportTo(dispatcher_.shard());
  }
  Finish(connection, outcome, start);
}

/// Forwards a request to the primary, or suspends it until the primary's earlier replies arrive.
/// Returns false if the request should run locally.
bool Iteration::Forwards(Item& item) {
  Connection& connection = *item.connection;
  const Command* command = item.malformed ? nullptr : item.prepared.command;
  if (command != nullptr &&
      forwarder_->IsLocalFastPath(connection, *command->spec, item.prepared.first_key)) [[likely]]
    return false;
  // SCRIPT KILL targets the script that is blocking this node, so do not forward it. Like an
  // unknown command, it only waits for earlier replies.
  if (command != nullptr && (command->spec->flags & kAllowBusy) != 0 &&
      command->spec->routing.asks_all() && dispatcher_.busy())
    command = nullptr;
  const std::string_view bytes = connection.input().unread().substr(0, item.bytes);
  switch (forwarder_->Take(connection, command, ArgsOf(item), item.prepared.first_key, bytes)) {
    case Forwarder::Verdict::kHere:
      return false;
    case Forwarder::Verdict::kPaused:
      connection.client.wait.reason = await::Slot{};
      Suspend(item, Queue::kSuspended);
      return true;
    case Forwarder::Verdict::kWait:
      Suspend(item, Queue::kForwarding);
      // Schedule an output flush, which decides whether to keep reading from a stalled client.
      if (connection.AwaitsReader()) replies_.NeedsFlush(connection);
      return true;
    case Forwarder::Verdict::kForwarded:
      dispatcher_.executor().Abandon(connection.client);
      if (connection.client.is_blocked())
        blocked_.Remove(connection);
      else
        connection.client.wait.End();
      ++executed_;
      ++connection.taken;
      connection.Executed(item.bytes);
      return true;
    case Forwarder::Verdict::kElsewhere:
      replies_.EndForwarded(connection);
      return true;
  }
  return false;
}

void Iteration::Suspend(const Item& item, Queue queue) {
  const Command* const command = item.malformed ? nullptr : item.prepared.command;
  blocked_.Suspend(*item.connection, command, ArgsOf(item), item.bytes, queue);
}

/// Retries the commands of blocked clients whose keys are now ready.
void Iteration::ServeBlocked() {
  if (stopped_ || dispatcher_.busy()) return;
  blocked_.Serve([this](Connection& connection, std::string_view key) {
    waiters_.Forget(connection);
    queues_.MoveTo(connection, Queue::kRunning);
    Item item{&connection, args_.views.size(), 0, 0, false, {}};
    (void)ParseItem(item, {.arg_bytes_max = kArgBytesMax, .unauthenticated = false});
    connection.client.wait.pop().ready_key = key;
    if (forwarder_ == nullptr || !Forwards(item)) Execute(item);
    if (connection.client.is_blocked()) connection.client.wait.pop().ready_key.reset();
    if (connection.queue == Queue::kRunning) queues_.Resume(connection);
  });
}

bool Iteration::Unblock(Connection& connection, bool with_error) {
  ClientState& client = connection.client;
  if (connection.queue == Queue::kClosing || connection.queue == Queue::kClosed) return false;
  if (client.wait.pop_stage() == Wait::Pop::kForwarded) {
    client.wait.pop().stage = Wait::Pop::kUnblocking;
    client.wait.pop().ends_with_error = with_error;
    forwarder_->Unblock(connection);
    return true;
  }
  if (client.wait.pop_stage() != Wait::Pop::kOnKeys) return false;
  blocked_.Unblock(connection, with_error);
  return true;
}

/// Marks a connection whose next reply may be sent only while this node holds the primary's lease.
void Iteration::RecordLease(const Item& item) {
  if (item.prepared.command == nullptr) return;
  const CommandSpec& spec = *item.prepared.command->spec;
  // EXEC needs the lease too, because its transaction may contain commands that need the primary.
  if (NeedsPrimary(spec) || (spec.flags & kRunsQueue) != 0) item.connection->leased = true;
}

/// Reserves space for a kWriteMark before the reply to `command`, and returns its offset. Returns
/// npos if the command only reads.
size_t Iteration::BeginMark(const Command* command, std::string& out) {
  if (command != nullptr && (command->spec->flags & kReadonly) != 0) return std::string::npos;
  out.append(1 + LastWrite::kBytes, kWriteMark);
  return out.size() - 1 - LastWrite::kBytes;
}

/// Fills in the write mark that BeginMark() reserved, or removes it if no reply follows.
void Iteration::EndMark(const ClientState& client, size_t at, std::string& out) {
  if (out.size() == at + 1 + LastWrite::kBytes) return out.resize(at);
  const LastWrite write{dispatcher_.shard().newest().epoch, client.reply.written, client.LossNow()};
  write.StoreAt(&out[at + 1]);
}

/// Handles the outcome of a command whose reply begins at `start` of the output.
void Iteration::Finish(Connection& connection, const Dispatcher::Outcome& outcome, size_t start) {
  std::string& out = connection.output.Writer(replies_.pool());
  connection.used_us += outcome.duration_us;
  // Whatever its command was, a reply that vouches for replicas needs the lease. After a failover,
  // its sequence number may belong to another record.
  if (outcome.level >= AckLevel::kReplicas || outcome.awaits_replicas) [[unlikely]]
    connection.leased |= is_primary_ && !InjectBug(Bug::kScriptLosesLease);
  if (outcome.level != AckLevel::kMemory && out.size() > start &&
      dispatcher_.shard().Reached(outcome.level) < outcome.depends_on)
    connection.output.HoldFrom(start, outcome.level, outcome.depends_on);
  if (dispatcher_.executor().acks().awaits_readers() && out.size() > start) [[unlikely]]
    connection.output.HoldFrom(start, AckLevel::kReaders,
                               dispatcher_.shard().replica_acks().session_change());
  connection.notices.OnExecuted(dispatcher_.executor().acks().sync_for() == SyncFor::kBackground);
  if (outcome.awaits_replicas) [[unlikely]] {
    acks_.Hold(connection, outcome.depends_on);
    for (const AckDemand::Awaited& part : dispatcher_.executor().acks().awaited())
      if (part.from != start) connection.notices.OnPartialHold();
  }

  if (Executor::StoredReply& reply = dispatcher_.executor().stored_reply(); reply.value.owner)
      [[unlikely]]
    replies_.InsertValue(connection, reply.at, std::exchange(reply.value, {}));

  if (connection.queue != Queue::kRunning) return;  // the command has closed its own connection
  if (connection.client.reply.is_cut) [[unlikely]]
    return replies_.CloseForReply(connection, out.size() - start);
  if (connection.client.options.becomes_replica) [[unlikely]] {
    std::string received;
    StreamPtr stream = connection.Release(received);
    queues_.Close(connection);
    if (adopt_) adopt_(std::move(stream), received, connection.client);
    return;
  }
  if (connection.client.options.close_after_reply) [[unlikely]] {
    replies_.CloseAfterReply(connection);
    return;
  }
  if (out.size() + connection.output.queued_bytes() <= ReplyWriter::kOutputUnchecked ||
      replies_.CheckOutputLimit(connection))
    return;
  if (connection.input().size() > 0) replies_.ExpectMore(connection);
  client_memory_.Count(connection);
  // Stall a client with a lot of pending output. The next flush decides whether it can continue.
  if (out.size() >= ReplyWriter::kOutputEnough || connection.output.queued_bytes() > 0 ||
      replies_.IsThrottled(connection)) {
    connection.ParseAgain();
    queues_.MoveTo(connection, Queue::kStalled);
  }
}

void Iteration::EndMalformed(Connection& connection) {
  if (connection.TakeDiscarded()) {
    dispatcher_.RefuseDiscarded(connection.client, connection.output.Writer(replies_.pool()));
    return replies_.NeedsFlush(connection);
  }
  Log(LogLevel::kVerbose, "{} from client {}", connection.parse_error(),
      connection.client.origin.address);
  if (connection.client.options.reply_mode != ReplyMode::kOn)
    return replies_.CloseAfterReply(connection);
  replies_.CloseWithError(connection, fmt::format("-ERR {}\r\n", connection.parse_error()));
}

void Iteration::AfterGroup() {
  // Iterate backwards, because connections with requests left are moved to the front of the queue.
  for (size_t i = visits_.size(); i-- > 0;) {
    Connection& connection = *visits_[i].connection;
    if (connection.queue == Queue::kBacklog) {  // the connection was interrupted with requests left
      if (visits_[i].fresh) queues_.MoveTo(connection, Queue::kFresh, true);
      continue;
    }
    if (connection.queue != Queue::kRunning) continue;
    if (!visits_[i].more) {
      queues_.MoveTo(connection, Queue::kIdle);
      if (connection.peer_ended) replies_.CloseAfterReply(connection);
    } else if (IsNearlyUsed(connection.used_us - FreeUs(), connection.share_us)) {
      queues_.MoveTo(connection, Queue::kExhausted);
    } else if (visits_[i].fresh && connection.taken < kQuantum) {
      queues_.MoveTo(connection, Queue::kFresh, true);
    } else {
      queues_.MoveTo(connection, Queue::kBacklog);
    }
  }
}

void Iteration::Readable(Connection& connection, size_t new_bytes) {
  ++counters_.reads;
  counters_.net_input_bytes += new_bytes;
  if (!connection.touched) {
    connection.touched = true;
    touched_.push_back(&connection);
  }
  const size_t held_bytes = connection.input().size() + connection.client.multi.queue.arg_bytes();
  if (held_bytes > settings_.query_buffer_bytes_max) [[unlikely]] {
    Log(LogLevel::kWarning, "Closing client {} that reached max query buffer length: {} bytes",
        connection.client.origin.address, held_bytes);
    ++counters_.query_buffer_limit_disconnections;
    queues_.Close(connection);
  } else if (connection.peer_ended && connection.client.wait.pop_stage() != Wait::Pop::kNone)
      [[unlikely]] {
    blocked_.CloseGone(connection);
  } else if ((connection.client.origin.is_forwarded && connection.client.is_blocked()) ||
             (connection.peer_ended && connection.queue == Queue::kSuspended)) [[unlikely]] {
    // New input cancels a forwarded blocking command, and a disconnect shortens a WAIT. See
    // BlockedClients::Suspend().
    waiters_.Wake(connection);
  } else if (connection.queue == Queue::kIdle) {
    connection.taken = 0;
    queues_.MoveTo(connection, new_bytes < kDeepBytes ? Queue::kFresh : Queue::kBacklog);
  } else if (connection.AwaitsReader()) [[unlikely]] {
    client_memory_.Count(connection);
    connection.SetReading(replies_.MayReadAhead(connection));
    replies_.NeedsFlush(connection);
  } else if (connection.IsSuspended()) [[unlikely]] {
    connection.SetReading(connection.ReadsWhileSuspended());
  }
  if (client_memory_.budget().limited()) evictor_.CheckRequests(connection);
}

// A client may send logouts and disconnect without reading the replies. A standalone server
// executes them before it notices the disconnect, so a cluster node also completes the requests
// that wait for other nodes.
void Iteration::Lost(Connection& connection) {
  const bool is_unfinished = connection.input().size() > 0 || connection.forwarded_bytes > 0;
  if (forwarder_ == nullptr || !is_unfinished || connection.client.origin.is_forwarded ||
      connection.queue == Queue::kStalled || connection.queue == Queue::kClosed)
    return queues_.Close(connection);
  connection.DropStream();
  replies_.Drained(connection);
}

void Iteration::EmptyArena() {
  for (Connection* const connection : touched_) {
    connection->touched = false;
    connection->LeaveArena();
    client_memory_.Count(*connection);
    if (connection->queue == Queue::kIdle && connection->input().size() > 0 &&
        client_memory_.budget().limited())
      evictor_.CheckRequests(*connection);
  }
  touched_.clear();
}

void Iteration::DestroyClosed() {
  while (Connection* const connection = queues_.PopClosed()) {
    if (connection->touched) std::erase(touched_, connection);
    replies_.Forget(*connection);
    waiters_.Forget(*connection);
    blocked_.Remove(*connection);
    acks_.AdoptTokens(*connection);
    client_memory_.Forget(*connection);
    evictor_.Forget(*connection);
    dispatcher_.executor().Abandon(connection->client);
    dispatcher_.executor().Leave(connection->client);
    destroy_(*connection);
  }
}

}  // namespace cloakroom
