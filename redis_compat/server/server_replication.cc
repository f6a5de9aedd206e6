#include "redis_compat/server/server_replication.h"

#include <limits>
#include <utility>
#include <vector>

#include "redis_compat/config/tls_settings.h"
#include "redis_compat/server/configured_primary.h"
#include "store/base/log.h"

namespace cloakroom {
namespace {

ReplicationStatus::Link LinkOf(const ReplicaLink& link) {
  using Link = ReplicationStatus::Link;
  if (link.session() == nullptr) return link.connecting() ? Link::kConnecting : Link::kConnect;
  switch (link.session()->state()) {
    case ReplicaSession::State::kSnapshot:
      return Link::kSync;
    case ReplicaSession::State::kRecords:
      return Link::kConnected;
    default:
      return Link::kHandshake;
  }
}

}  // namespace

ServerReplication::ServerReplication(const ServerEnv& env, const Parts& parts, std::string run_id,
                                     std::function<void(const Error& error)> failed)
    : env_(env),
      config_(parts.config),
      config_file_(parts.config_file),
      iteration_(parts.iteration),
      dispatcher_(parts.dispatcher),
      shard_(parts.dispatcher.shard()),
      accounts_(parts.accounts),
      replication_(parts.replication),
      cluster_(parts.cluster),
      failed_(std::move(failed)),
      copy_out_(env, shard_, replication_, config_, std::move(run_id), parts.iteration.waiters(),
                [this] { return StateSource(); }) {
  if (replication_ != nullptr) Wire(parts);
}

void ServerReplication::Wire(const Parts& parts) {
  slides_ = std::make_unique<SlideBatching>(env_.scheduler, dispatcher_, iteration_,
                                            replication_->streams());
  replication_->SetEvents(
      {.wake = [this] { env_.scheduler.RequestIteration(); },
       .acknowledged = [this] { iteration_.waiters().Wake(await::Event::kAcknowledged); },
       .published =
           [this](const Publish& publish) {
             dispatcher_.services().pubsub().Deliver(publish.channel, publish.message,
                                                     publish.sharded);
           }});
  if (cluster_ == nullptr)
    standalone_ =
        std::make_unique<StandaloneRole>(env_.clock, shard_, *replication_, RoleEvents(parts));
  parts.iteration.OnReplica(
      [this](StreamPtr stream, std::string_view received, const ClientState& client) {
        replication_->Adopt(std::move(stream), received, {client.id, client.auth.user});
      });
  dispatcher_.services().pubsub().set_observer(this);
}

StandaloneRole::Events ServerReplication::RoleEvents(const Parts& parts) {
  Iteration& iteration = parts.iteration;
  Clients& clients = parts.clients;
  return {.promoted =
              [this, &iteration] {
                if (!replication_->is_replica()) config_.RecordReplicaOf("", 0);
                iteration.waiters().Wake(await::Event::kPromotionEnded);
              },
          .hold_writes =
              [&iteration, &clients](bool held) {
                clients.HoldWrites(held);
                if (held) return;
                iteration.acks().EndFailoverLimit();
                iteration.waiters().WakeAll();
              },
          .settled = [&iteration] { return iteration.acks().SettleForFailover(); },
          .role_changed =
              [this](const PeerAddress* primary) {
                if (primary == nullptr) return config_.RecordReplicaOf("", 0);
                config_.RecordReplicaOf(primary->host, primary->port);
              }};
}

void ServerReplication::ApplyOptions() {
  if (replication_ != nullptr) replication_->SetOptions(ReplicationOptions());
  if (redis_ != nullptr) redis_->SetAuth(settings());
}

Replication::Options ServerReplication::ReplicationOptions() const {
  const Settings& now = settings();
  Replication::Options options;
  // Cluster nodes need no replication password, because their link is already authenticated.
  if (cluster_ == nullptr) options.auth = {now.primary_user, now.primary_password};
  if (!options.auth.password.empty())
    options.auth_fingerprint =
        PasswordFingerprint(std::vector{PasswordHash(options.auth.password)});
  options.password_fingerprint = PasswordFingerprint(accounts_.default_user().passwords.hashes);
  if (!accounts_.default_user().is_on) options.password_fingerprint = kSeveralPasswords;
  options.host = now.announce_host;
  const uint16_t own_port = cluster_ == nullptr ? ReplicationPortOf(now) : MainPortOf(now);
  options.port = now.announce_port != 0 ? now.announce_port : own_port;
  options.backlog_bytes_max = now.backlog_bytes_max;
  options.timeout_ms = TimeMs{now.replication_timeout_s} * 1000;
  options.apply_delay_ms = TimeMs{now.apply_delay_s} * 1000;
  options.snapshot_bytes_max =
      now.output_limit_replica.hard_bytes == 0 ? SIZE_MAX : now.output_limit_replica.hard_bytes;
  return options;
}

void ServerReplication::OnPublished(std::string_view channel, std::string_view payload,
                                    bool sharded) {
  replication_->streams().SendPublished({channel, payload, sharded});
  slides_->Expedite();
}

void ServerReplication::SendRecords() {
  if (replication_ == nullptr || shard_.following() || dispatcher_.busy()) return;
  if (shard_.durability().promised() == AckLevel::kMemory)
    slides_->Send([this] { replication_->streams().SendRecords(); });
}

bool ServerReplication::Step() {
  const bool more = replication_ != nullptr && StepReplication();
  return copy_out_.Step() || more;
}

void ServerReplication::Housekeep() {
  if (replication_ == nullptr) return;
  RecordContact();
  replication_->Housekeep();
  CountReplicas();
}

void ServerReplication::Stop() {
  redis_.reset();
  copy_out_.Disconnect();
  if (replication_ != nullptr) replication_->Stop();
}

bool ServerReplication::StepReplication() {
  bool more = false;
  slides_->Send([this, &more] { more = replication_->Step(); });
  const ReplicaLink* const link = replication_->link();
  if (redis_ == nullptr && link != nullptr && link->found_redis()) FollowRedis();
  if (redis_ != nullptr && redis_->Iterate()) more = true;
  shard_.EndIteration();
  CountReplicas();
  return more;
}

/// Makes the server refuse writes while it has fewer good replicas than min-replicas-to-write.
void ServerReplication::CountReplicas() {
  const Settings& now = settings();
  const bool counts =
      now.replicas_min > 0 && now.replicas_lag_max_s > 0 && !replication_->is_replica();
  const size_t good =
      counts ? replication_->streams().CountWithin(TimeMs{now.replicas_lag_max_s} * 1000) : 0;
  dispatcher_.gate().role_limits().lacks_replicas =
      counts && good < static_cast<size_t>(now.replicas_min);
}

/// Tells the dispatcher and chained replicas for how long a standalone server has lost its primary.
/// Data that the server has loaded from disk is of unknown age, so a restart gains no time.
void ServerReplication::RecordContact() {
  if (standalone_ == nullptr || !is_loaded_) return;
  const int64_t now_us = env_.clock.MonotonicUs();
  std::optional<int64_t> known_us;
  if (!shard_.following())
    known_us = now_us;
  else if (redis_ != nullptr)
    known_us = redis_->contact_us();
  else if (const ReplicaLink* const link = replication_->link())
    known_us = link->in_sync_us();
  if (known_us) in_sync_us_ = known_us;
  const TimeMs lost_ms =
      in_sync_us_ ? (now_us - *in_sync_us_) / 1000 : std::numeric_limits<TimeMs>::max();
  replication_->streams().set_lost_ms(replication_->starvation().holds() ? kLostByStarvation
                                                                         : lost_ms);
  dispatcher_.gate().role_limits().refuses_sessions = lost_ms >= RoleLimits::kLostMaxMs;
}

void ServerReplication::RecordLag() {
  RecordContact();
  // There is no link to a primary if this server is not a replica, or is shutting down.
  if (replication_ == nullptr || replication_->link() == nullptr) return;
  const bool up = redis_ != nullptr ? redis_->up() : replication_->link()->online();
  const TimeMs behind_ms = LagMs();
  replication_->streams().set_behind_ms(behind_ms);
  dispatcher_.gate().role_limits().lag = {.behind_ms = behind_ms,
                                          .max_ms = settings().replica_lag_max_ms,
                                          .cut_off = !up && !settings().serves_stale};
}

TimeMs ServerReplication::LagMs() const {
  return redis_ != nullptr ? redis_->LagMs() : replication_->LagMs();
}

/// Switches to the Redis replication protocol after the primary has turned out to be a Redis.
void ServerReplication::FollowRedis() {
  const PeerAddress& primary = replication_->link()->primary();
  Log(LogLevel::kNotice, "{}:{} is a Redis server: using the Redis replication protocol",
      primary.host, primary.port);
  if (const Result<void> begun = replication_->MakeOwnRecords(); !begun)
    return failed_(begun.error());
  redis_ = std::make_unique<RedisPrimary>(env_, shard_, dispatcher_, *replication_, settings());
}

CopyOutJobs::Source ServerReplication::StateSource() const {
  using Source = CopyOutJobs::Source;
  if (replication_ == nullptr || !replication_->is_replica())
    return cluster_ != nullptr && cluster_->held_slots() != nullptr ? Source::kOneShard
                                                                    : Source::kOwn;
  if (redis_ != nullptr) return redis_->up() ? Source::kOwn : Source::kRedisAway;
  const ReplicaLink* const link = replication_->link();
  const bool may_be_redis = cluster_ == nullptr && link != nullptr && !link->online();
  return may_be_redis ? Source::kNotKnown : Source::kCloakroom;
}

ReplicationStatus ServerReplication::status() const {
  ReplicationStatus status;
  const RecordHeader newest = shard_.newest();
  status.newest = newest.sequence;
  status.epoch = newest.epoch;
  status.backlog_first = shard_.log().first();
  status.backlog_bytes = shard_.log().bytes();
  if (replication_ == nullptr) return status;
  const std::vector<Lineage::Step>& steps = replication_->lineage().steps();
  status.history = HistoryText(steps.back().history);
  if (steps.size() > 1) {
    status.earlier_history = HistoryText(steps[steps.size() - 2].history);
    status.earlier_last = steps.back().first - 1;
  }
  const ReplicationStreams& streams = replication_->streams();
  const Topology* const topology = cluster_ == nullptr ? nullptr : cluster_->topology();
  streams.ForEach([&](const ReplicationStreams::Replica& replica) {
    // Clients discover replicas for their reads through INFO and ROLE.
    if (topology != nullptr && IsStandby(*topology, replica.member)) return;
    status.replicas.push_back(
        {replica.host, replica.port, replica.state == PrimaryStream::State::kRecords,
         replica.state == PrimaryStream::State::kWaiting, replica.ack.applied,
         replica.since_contact_ms / 1000, replication_->WhyTurnedAwayBy(replica.ack)});
  });
  if (settings().replicas_min > 0 && settings().replicas_lag_max_s > 0)
    status.good_replicas =
        static_cast<int64_t>(streams.CountWithin(TimeMs{settings().replicas_lag_max_s} * 1000));
  if (standalone_ != nullptr) status.failover = standalone_->failover();
  status.full_syncs = streams.counters().full;
  status.partial_syncs = streams.counters().partial;
  status.partial_refused = streams.counters().partial_refused;
  const ReplicaLink* const link = replication_->link();
  status.is_replica = replication_->is_replica();
  // A configured replica has no link yet while it is loading its data.
  if (!is_loaded_ && link == nullptr && settings().replica_of) {
    status.is_replica = true;
    status.primary_host = settings().replica_of->host;
    status.primary_port = settings().replica_of->port;
  }
  if (link == nullptr) return status;
  status.is_replica = true;
  status.primary_host = link->primary().host;
  status.primary_port = link->primary().port;
  status.lag_ms = LagMs();
  status.is_starved = replication_->starvation().holds();
  status.apply_delay_ms = replication_->options().apply_delay_ms;
  status.promoting = replication_->promoting();
  if (redis_ != nullptr) {
    redis_->Describe(status);
    return status;
  }
  status.received = replication_->newest().sequence;
  status.link = LinkOf(*link);
  const int64_t now_us = env_.clock.MonotonicUs();
  status.since_contact_s = (now_us - link->last_contact_us()) / 1'000'000;
  status.down_s = link->online() ? -1 : (now_us - link->down_since_us()) / 1'000'000;
  status.error = link->last_error();
  if (link->session() != nullptr) {
    status.sync_bytes = link->session()->snapshot_bytes();
    status.primary_newest = link->session()->primary_newest();
  }
  return status;
}

/// Refuses a command that changes the replication role of a cluster node, because the cluster
/// assigns the roles.
Result<void> ServerReplication::CheckStandsAlone(std::string_view command) const {
  if (cluster_ == nullptr) return {};
  return Fail(Code::kUnavailable,
              "{} is not possible in a cluster, whose nodes agree on the primary. CLUSTER FAILOVER "
              "makes a replica the primary. To take over the data of a Redis, have a server "
              "outside of the cluster follow it, and COPYOUT to the cluster",
              command);
}

Result<void> ServerReplication::RecordConfigured(const std::optional<PeerAddress>& primary) {
  if (standalone_ == nullptr || config_.IsOnCommandLine(*FindOption("replicaof"))) return {};
  return standalone_->RecordConfigured(primary);
}

/// Called before a promotion, which must also override a `replicaof` line that was written into the
/// file after the start. A file that cannot be read counts as unchanged.
Result<void> ServerReplication::ReadConfigAgain() {
  if (config_file_.empty()) return {};
  const Result<std::optional<PeerAddress>> primary = ReadConfiguredPrimary(config_file_);
  return primary ? RecordConfigured(*primary) : Result<void>();
}

Result<void> ServerReplication::ReplicaOf(std::string_view host, uint16_t port) {
  TRY_VOID(CheckStandsAlone("REPLICAOF"));
  if (standalone_ == nullptr)
    return Fail(Code::kUnavailable, "a server in test mode has no replication");
  // A promotion starts a new replication history, so all data must be loaded first.
  if (host.empty() && !is_loaded_) return Fail(Code::kLoading, "");
  if (host.empty()) TRY_VOID(ReadConfigAgain());
  RecordContact();
  redis_.reset();
  if (host.empty())
    TRY_VOID(standalone_->Promote());
  else
    standalone_->Follow({std::string(host), port});
  iteration_.waiters().WakeAll();  // blocked clients cannot keep waiting on a replica
  config_.RecordReplicaOf(host, port);
  return {};
}

Result<bool> ServerReplication::Promote(const PromotionPoint& point) {
  TRY_VOID(CheckStandsAlone("PROMOTE"));
  if (standalone_ == nullptr)
    return Fail(Code::kUnavailable, "a server in test mode has no replication");
  TRY_VOID(ReadConfigAgain());
  // Replication from a Redis is never delayed, so a promotion to the point before a flush will be
  // refused. Keep the link in that case.
  if (!point.before_flush) redis_.reset();
  TRY(const bool done, standalone_->PromoteAt(point));
  if (done) config_.RecordReplicaOf("", 0);
  return done;
}

void ServerReplication::BeginFailover(const FailoverRequest& request) {
  standalone_->BeginFailover(request);
}

Result<void> ServerReplication::AbortFailover() {
  if (standalone_ == nullptr) return Fail(Code::kInvalid, "No failover in progress.");
  return standalone_->AbortFailover();
}

size_t ServerReplication::ReplicasAt(uint64_t sequence, bool on_disk) const {
  if (replication_ == nullptr || shard_.replica_acks().AwaitCommit(sequence)) return 0;
  return replication_->streams().CountAt(sequence, on_disk);
}

}  // namespace cloakroom
