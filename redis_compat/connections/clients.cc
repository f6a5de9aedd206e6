#include "redis_compat/connections/clients.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>

#include "redis_compat/connections/listening/file_limit.h"
#include "redis_compat/connections/refusals.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

// How long a closing connection may take to read its last replies.
constexpr TimeMs kClosingMaxMs = 30'000;
// The minimum number of clients that each call of VisitSome() checks.
constexpr size_t kVisitsMin = 5;
// A connection above maxclients has kQuietMs to send its first request, and kOverLimitMs to become
// a replica.
constexpr TimeMs kQuietMs = 500;
constexpr TimeMs kOverLimitMs = 2000;

}  // namespace

Clients::Clients(const ServerEnv& env, Iteration& iteration, Dispatcher& dispatcher,
                 const Settings& settings, Accounts& accounts, Replication* replication)
    : iteration_(iteration),
      dispatcher_(dispatcher),
      settings_(settings),
      accounts_(accounts),
      replication_(replication),
      tls_(env.tls),
      peers_(env.clock, dispatcher.shard(), replication, [this] { return next_id_++; }),
      monitors_(iteration),
      pause_(env.scheduler, [&iteration] {
        iteration.waiters().Wake(await::Event::kUnpaused);
        iteration.waiters().Wake(await::Slot{});
      }) {}

Clients::~Clients() {
  for (auto& [id, connection] : connections_) dispatcher_.executor().Leave(connection->client);
}

void Clients::Accept(StreamPtr stream, TlsMode tls_mode, bool cluster_aware) {
  const bool with_tls = tls_ != nullptr && tls_->MaySpeakTls(tls_mode);
  const size_t replicas = replication_ == nullptr ? 0 : replication_->streams().size();
  const size_t files =
      connections_.size() - over_limit_.size() - forwarded_ + kReplicaFiles * replicas;
  const bool full = files >= settings_.clients_max;
  // Allow a few connections above maxclients: only the first request shows whether the peer is a
  // replica.
  const size_t late = kReplicaFiles * (over_limit_.size() + 1);
  const auto refuse = [&](std::string_view error) {
    ++iteration_.counters().refused_connections;
    if (with_tls) return;
    dispatcher_.meter().CountError(error);
    static_cast<void>(stream->TryWrite(error));
  };
  if (full && (replication_ == nullptr || files + late > settings_.clients_max + kOverLimitFiles))
    return refuse(kTooManyClients);
  const bool denied =
      settings_.protected_mode && accounts_.default_user().IsOpen() && !stream->info().loopback;
  if (denied && !with_tls) return refuse(kProtectedMode);
  if (!full && !denied) ++iteration_.counters().accepted_connections;
  stream->SetKeepAlive(settings_.tcp_keepalive_s);
  if (with_tls)
    stream = tls_->Accept(std::move(stream), tls_mode,
                          [this, id = next_id_](const TlsPeer& peer) { Secured(id, peer); });
  Connection& connection = Add(std::move(stream));
  accounts_.LogOut(connection.client);
  connection.client.origin.cluster_aware = cluster_aware;
  connection.over_limit = full;
  if (full) over_limit_.push_back(&connection);
  Log(LogLevel::kVerbose, "Accepted {}", connection.client.origin.address);
  // On a TLS connection, the protected mode error is sent after the handshake.
  if (denied) iteration_.replies().RefuseConnection(connection, kProtectedMode);
}

/// Logs a client in as the user that its certificate names, if tls-auth-clients-user asks for that.
void Clients::Secured(uint64_t id, const TlsPeer& peer) {
  std::span<const std::string> names;
  if (settings_.tls.user_from == TlsSettings::UserFrom::kUri) names = peer.uris;
  if (settings_.tls.user_from == TlsSettings::UserFrom::kCommonName && !peer.common_name.empty())
    names = {&peer.common_name, 1};
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  ClientState& client = found->second->client;
  client.origin.has_tls = !peer.is_clear;
  if (names.empty()) return;
  for (const std::string& name : names)
    if (accounts_.LogIn(client, name)) return;
  accounts_.LogDenial(client, DenialReason::kAuth, "tls-cert", names.back(), CheckedAt::kArrival);
}

Connection& Clients::Add(StreamPtr stream) {
  const uint64_t id = next_id_++;
  auto owned =
      std::make_unique<Connection>(id, std::move(stream), iteration_, dispatcher_.shard().steady());
  Connection& connection = *owned;
  connection.SetReading(true);
  iteration_.client_memory().Count(connection);
  connections_.emplace_hint(connections_.end(), id, std::move(owned));
  return connection;
}

ClientState& Clients::AcceptForwarded(StreamPtr stream, const ClientGreeting& greeting) {
  Connection& connection = Add(std::move(stream));
  if (greeting.takes_notices) connection.notices.Enable();
  ClientState& client = connection.client;
  ++forwarded_;
  client.origin.is_forwarded = true;
  client.auth.ceiling = greeting.ceiling;
  client.route.confirmed_at = greeting.confirmed_at;
  accounts_.Adopt(client, greeting.user);
  client.origin.address = greeting.address;
  client.origin.forwards_aware = greeting.cluster_aware;
  client.options.name = greeting.name;
  client.db = greeting.db;
  client.protocol = greeting.protocol;
  client.options.no_touch = greeting.no_touch;
  client.options.no_evict = greeting.no_evict;
  client.origin.takes_write_marks = greeting.shard != kNoShard;
  client.reply.loss = greeting.last_write.loss;
  client.reply.written = greeting.last_write.sequence;
  // WAIT must also cover the client's writes to a previous primary. They all precede the newest log
  // record, so wait for that record.
  if (greeting.has_written && greeting.last_write == LastWrite())
    client.reply.written = dispatcher_.shard().newest().sequence;
  return client;
}

void Clients::AcceptNode(StreamPtr stream) {
  ClientState& client = Add(std::move(stream)).client;
  client.auth.logged_in = true;
  client.auth.user.clear();
}

void Clients::EndForwarded() {
  if (forwarded_ == 0) return;
  for (auto& [id, connection] : connections_)
    if (connection->client.origin.is_forwarded) iteration_.replies().EndForwarded(*connection);
}

void Clients::Destroy(Connection& connection) {
  monitors_.Remove(connection);
  Log(LogLevel::kVerbose, "Client closed connection id={} addr={}", connection.client.id,
      connection.client.origin.address);
  std::erase(over_limit_, &connection);
  if (connection.client.origin.is_forwarded) --forwarded_;
  connections_.erase(connection.client.id);
}

void Clients::Housekeep() {
  VisitSome();
  iteration_.evictor().EvictStuck();
  RefuseOverLimit();
}

// Visits a tenth of the clients, from newer to older. In the other direction, a steady stream of
// new connections would keep a round from ending.
void Clients::VisitSome() {
  const TimeMs now = dispatcher_.shard().steady();
  size_t visits = std::min(connections_.size(), std::max(connections_.size() / 10, kVisitsMin));
  auto at = connections_.lower_bound(visited_id_);
  for (; visits > 0; --visits) {
    if (at == connections_.begin()) at = connections_.end();
    --at;
    visited_id_ = at->first;
    Visit(*at->second, now);
  }
}

void Clients::Visit(Connection& connection, TimeMs now) {
  using Queue = Connection::Queue;
  if (connection.queue == Queue::kClosed) return;
  if (connection.PendingBytes() > 0 && iteration_.replies().CheckOutputLimit(connection)) return;
  // Retry a stalled client, because its share of the buffer budget may have grown.
  if (connection.AwaitsReader()) iteration_.replies().NeedsFlush(connection);
  // A client that has left may still wait for other nodes, as in a WAIT without a timeout.
  const bool is_abandoned = connection.peer_ended && connection.queue == Queue::kForwarding &&
                            now - connection.client.usage.last_active_ms > kClosingMaxMs;
  if (is_abandoned ||
      (connection.queue == Queue::kClosing && now - connection.closing_since_ms > kClosingMaxMs)) {
    iteration_.queues().Close(connection);
    return;
  }
  const TimeMs timeout_ms = TimeMs{settings_.timeout_s} * 1000;
  const bool waits = connection.queue == Queue::kSuspended || connection.forwarded_bytes > 0 ||
                     connection.client.is_blocked() || connection.client.options.takes_dump;
  if (timeout_ms > 0 && !connection.client.options.monitor && !connection.client.subscribed() &&
      !waits && !connection.client.origin.is_forwarded &&
      now - connection.client.usage.last_active_ms > timeout_ms) {
    Log(LogLevel::kVerbose, "Closing idle client {}", connection.client.origin.address);
    iteration_.queues().Close(connection);
  }
}

void Clients::RefuseOverLimit() {
  const TimeMs now = dispatcher_.shard().steady();
  for (Connection* const connection : over_limit_) {
    const ClientState& client = connection->client;
    const TimeMs age_ms = now - client.origin.created_ms;
    const bool unknown = client.usage.commands > 0 && !client.auth.logged_in;
    if (unknown || age_ms > (client.usage.commands == 0 ? kQuietMs : kOverLimitMs))
      iteration_.replies().RefuseConnection(*connection, kTooManyClients);
  }
}

void Clients::ForEach(FunctionRef<void(ClientState&)> visit) {
  for (auto& [id, connection] : connections_) {
    if (connection->queue == Connection::Queue::kClosed) continue;
    ClientState& client = connection->client;
    const InputBuffer& input = connection->input();
    client.usage.memory_bytes = connection->memory.bytes;
    client.usage.query_buffer_bytes = input.size();
    client.usage.query_buffer_free_bytes =
        input.own_bytes() - std::min(input.own_bytes(), input.size());
    client.usage.output_buffer_bytes = connection->PendingBytes();
    visit(client);
  }
  peers_.ForEach(visit);
}

ClientState* Clients::Find(uint64_t id) {
  const auto found = connections_.find(id);
  if (found == connections_.end() || found->second->queue >= Connection::Queue::kClosing)
    return nullptr;
  return &found->second->client;
}

size_t Clients::Kill(const ClientFilter& filter, const ClientState& self) {
  const TimeMs now = dispatcher_.shard().steady();
  size_t killed = 0;
  for (auto& [id, connection] : connections_) {
    if (connection->queue == Connection::Queue::kClosed || !filter.Matches(connection->client, now))
      continue;
    ++killed;
    if (&connection->client == &self) {
      connection->client.options.close_after_reply = true;
      continue;
    }
    iteration_.queues().Close(*connection);
    // Unsubscribe the client now, so that PUBLISH no longer counts it as a receiver.
    dispatcher_.executor().Leave(connection->client);
  }
  return killed + peers_.Kill(filter);
}

void Clients::DirtyWatches() {
  for (auto& [id, connection] : connections_)
    if (!connection->client.multi.watched.empty()) connection->client.multi.watch_dirty = true;
}

void Clients::Push(ClientState& client, std::string_view message) {
  iteration_.replies().Push(*client.connection, message);
}

bool Clients::Unblock(uint64_t id, bool with_error) {
  const auto found = connections_.find(id);
  return found != connections_.end() && iteration_.Unblock(*found->second, with_error);
}

void Clients::Pause(PauseMode mode, TimeMs until_ms) {
  pause_.Begin(mode, until_ms, dispatcher_.shard().steady());
}

void Clients::StartMonitor(ClientState& client) {
  if (client.connection != nullptr) monitors_.Add(*client.connection);
}

size_t Clients::UnsentBytes() const {
  size_t bytes = 0;
  for (const auto& [id, connection] : connections_)
    if (connection->queue != Connection::Queue::kClosed)
      bytes += connection->PendingBytes() +
               (connection->client.is_blocked() ? 0 : connection->forwarded_bytes);
  return bytes;
}

size_t Clients::CountWaiting() const {
  using Queue = Connection::Queue;
  size_t count = 0;
  const auto add = [&count](const Connection& connection) {
    const ClientState& client = connection.client;
    // A client that this node forwards to itself has two connections.
    if (client.is_blocked()
            ? !client.origin.is_loopback
            : connection.queue == Queue::kSuspended && client.wait.capacity() == nullptr)
      ++count;
  };
  // Most clients are idle. An idle client waits only if its blocking command was forwarded.
  if (iteration_.forwards()) {
    for (const auto& [id, connection] : connections_) add(*connection);
    return count;
  }
  for (const Queue queue :
       {Queue::kFresh, Queue::kBacklog, Queue::kExhausted, Queue::kSuspended, Queue::kForwarding}) {
    for (const Connection* each = iteration_.queues().First(queue); each != nullptr;
         each = each->next_in_queue)
      add(*each);
  }
  return count;
}

}  // namespace cloakroom
