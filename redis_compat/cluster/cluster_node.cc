#include "redis_compat/cluster/cluster_node.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/config/cluster_secrets.h"
#include "redis_compat/config/cluster_settings.h"
#include "redis_compat/config/tls_settings.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/rows/shard_rows.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/topology_document.h"
#include "store/replication/diverged_states.h"

namespace cloakroom {
namespace {

constexpr TimeMs kMoveStepMs = 1;  // the polling interval while a migration waits for another shard
constexpr TimeMs kRowsSoonMs = 20;  // row work that is due within this time keeps the loop polling

std::vector<ListenAddress> ListenersFor(const Settings& settings) {
  std::vector<ListenAddress> addresses;
  for (const std::string& host : settings.bind) {
    ListenAddress& address = addresses.emplace_back();
    address.optional = host.starts_with('-');
    address.host = address.optional ? host.substr(1) : host;
    address.port = ClusterPortOf(settings);
  }
  return addresses;
}

/// How much memory a node has for data.
uint32_t MemoryMib(uint64_t limit_bytes, const Process& process) {
  uint64_t bytes = process.SystemMemoryBytes();
  for (const uint64_t limit : {uint64_t{process.CgroupMemoryBytes()}, limit_bytes})
    if (limit != 0 && (limit < bytes || bytes == 0)) bytes = limit;
  return static_cast<uint32_t>(std::min<uint64_t>(bytes >> 20, UINT32_MAX));
}

}  // namespace

/// Builds this node's topology entry, with the addresses for other nodes and clients.
TopologyNode ClusterNode::EntryFor(const Settings& settings) const {
  const ClusterSettings& cluster = settings.cluster;
  const auto or_else = [](uint16_t announced, uint16_t own) { return announced ? announced : own; };
  const uint16_t for_tls = ClusterHasTls(settings) ? cluster.announce_tls_port : 0;
  const uint16_t for_clear = or_else(cluster.announce_port, ClusterClientPortOf(settings));
  return {.host = ClusterHostOf(settings),
          .port = or_else(settings.announce_port, MainPortOf(settings)),
          .link_port = or_else(cluster.announce_bus_port, ClusterPortOf(settings)),
          .cluster_client_port = or_else(for_tls, for_clear),
          .witness = cluster.witness,
          .delayed = settings.apply_delay_s > 0,
          .memory_mib = MemoryMib(settings.memory_bytes_max, env_.process),
          .zone = cluster.zone,
          .link_host = cluster.announce_hostname.empty() ? "" : cluster.announce_ip,
          .no_failover = cluster.no_failover || settings.replica_priority == 0,
          .clear_client_port = for_tls != 0 ? for_clear : uint16_t{0},
          .tls_client_port = cluster.announce_tls_port,
          .reads = settings.replica_reads && settings.apply_delay_s == 0,
          .standby = cluster.standby};
}

void ClusterNode::SetOptions(const Settings& settings) {
  const TopologyNode entry = EntryFor(settings);
  member_->SetSelf(entry);
  standby_watch_.set_option(entry.standby);
  requests_->set_id_margin(settings.persistence.id_margin);
  links_->SetAddress(entry.link_address());
  move_options_.bytes_per_second = settings.cluster.migration_bandwidth;
  if (moves_ != nullptr) moves_->SetOptions(move_options_);
  scripts_.set_bytes_max(settings.script_bytes_max);
}

Result<std::unique_ptr<ClusterNode>> ClusterNode::Start(const Env& env, const Settings& settings,
                                                        uint64_t directory_stamp) {
  TRY_VOID(env.side_loop.Start());
  std::unique_ptr<ClusterNode> self(new ClusterNode(env, settings));
  TRY_VOID(self->Open(settings, directory_stamp));
  return self;
}

ClusterNode::ClusterNode(const Env& env, const Settings& settings)
    : env_(env),
      started_us_(env.clock.MonotonicUs()),
      is_witness_(settings.cluster.witness),
      tls_(env.scheduler),
      event_relay_(
          env.clock,
          [this](NodeId to, NodeMessageKind kind, std::string_view payload) {
            member_->Post(to, kind, payload);
          },
          [this](std::string_view channel, std::string_view payload, bool sharded,
                 Audience audience) { pubsub_->Deliver(channel, payload, sharded, audience); }),
      events_timer_(env.scheduler.MakeTimer([] {})),
      seeds_(settings.cluster.join),
      move_options_{.hash_seed = env.random.Next(),
                    .bytes_per_second = settings.cluster.migration_bandwidth},
      moves_timer_(env.scheduler.MakeTimer([] {})) {
  scripts_.set_bytes_max(settings.script_bytes_max);
}

Result<void> ClusterNode::Open(const Settings& settings, uint64_t directory_stamp) {
  TRY(member_,
      ClusterMember::Start(
          {env_.clock, env_.scheduler, env_.disk, env_.random},
          {.directory = settings.persistence.directory,
           .self = EntryFor(settings),
           .settings = ShardRules::SettingsOf(settings.cluster.replicas, settings.cluster.shards),
           .directory_stamp = directory_stamp},
          {.send =
               [this](const PeerAddress& to, std::string message) {
                 if (links_) links_->Send(to, std::move(message));
               },
           .changed = [this] { TopologyChanged(); },
           .detour = [this](ShardId shard, const PeerAddress& via) { TakeDetour(shard, via); },
           .direct = [this](ShardId shard) { shard_links_->To(shard).TryDirect(); },
           .cut_off = [this](ShardId shard) { shard_links_->To(shard).Abandon(); },
           .was_used = [this](ShardId shard) { return shard_links_->To(shard).TakeUsed(); },
           .received =
               [this](const PeerAddress& from, const NodeMessage& message) {
                 supersession_->OnMessage(from, message);
                 TakeMessage(message);
               },
           .answered = [this] { events_.answered(); },
           .busy_with = std::bind_front(&Watchdog::AddSuspect, &watchdog_),
           .change = [this](Topology& next) { return ChangeTopology(next); },
           .wind_down =
               [this] {
                 if (InjectBug(Bug::kLosesLoginAtHandOver)) return true;
                 const bool is_idle = !rows_->is_awaited() && !events_.has_unfinished_commands();
                 // In a single shard, the phase only holds back scripts.
                 return rpc_->wind_down.Poll(rpc_->NowUs(), events_.is_busy(), is_idle) ||
                        rpc_->epoch == 0;
               },
           .recall_reads = [this] { return read_grants_->Recall(); },
           .may_take_over = [this](NodeId node) { return disks_->MayTakeOver(*topology(), node); },
           .is_reached = std::bind_front(&ClusterNode::IsReachedSuccessor, this),
           .disk_hung_ms = [this](NodeId node) { return disks_->HungMs(node); },
           .check_sender =
               [this](NodeId from, const Topology& sent) {
                 return links_->builds().CheckSender(from, sent);
               },
           .may_be_second = [this] { return links_->MayBeDuplicate(); },
           .failed = [this](const Error& error) { events_.failed(error); }}));
  NodeLinks::Options options{.node = member_->node(),
                             .address = EntryFor(settings).link_address(),
                             .listen = ListenersFor(settings)};
  TRY(const std::vector<std::string> secrets, ReadClusterSecrets(settings.cluster.secret_file));
  if (!secrets.empty()) {
    TRY(options.tls, TlsContext::WithKeys(secrets));
  }
  warning_reports_.SetSecrets(secrets);
  links_ = std::make_unique<NodeLinks>(
      NodeLinks::Env{env_.clock, env_.scheduler, env_.network, tls_, env_.random},
      std::move(options),
      NodeLinks::Events{
          .received =
              [this](const PeerAddress& from, std::string_view message) {
                if (!member_->Receive(from, message)) RecordStranger(from, message);
              },
          .accepted = [this](NodeConnection connection) { Accepted(std::move(connection)); }});
  if (topology() != nullptr) links_->Learn(*topology());
  replica_network_ = std::make_unique<LinkNetwork>(*links_);
  shard_links_ = std::make_unique<ShardLinks>(
      env_.scheduler, *links_,
      ShardLinks::Events{.up = [this] { events_.link_is_up(); },
                         .changed = [this](ShardId shard) { with_new_primary_.push_back(shard); }});
  relay_ = std::make_unique<PrimaryRelay>(*links_);
  reach_ = std::make_unique<ReachChecks>(env_.clock, *links_, [this] { member_->Consider(); });
  departure_ =
      std::make_unique<Departure>(Departure::Parts{env_.clock, env_.scheduler, *member_, *links_,
                                                   *reach_, [this] { return events_.is_busy(); }});
  requests_ = std::make_unique<NodeRequests>(
      NodeRequests::Parts{env_.clock, *this, *member_, *links_, admission_}, is_witness_);
  requests_->set_id_margin(settings.persistence.id_margin);
  disks_ = std::make_unique<DiskReports>(env_.clock, self(),
                                         [this](NodeId to, std::string_view payload) {
                                           Post(to, NodeMessageKind::kDiskHealth, payload);
                                         });
  supersession_ = std::make_unique<Supersession>(
      env_.clock, env_.disk, settings.persistence.directory, *member_,
      [this](const PeerAddress& to, std::string message) { links_->Send(to, std::move(message)); });
  TRY_VOID(supersession_->Load());
  standby_watch_.set_option(settings.cluster.standby);
  admission_.Ask(seeds_);
  return links_->Start();
}

void ClusterNode::Attach(JobTable& jobs, ShardRpc& rpc, ShardRows& rows, PubSub& pubsub,
                         Events events) {
  DCHECK(rpc_ == nullptr);
  requests_->Attach(jobs);
  events_ = std::move(events);
  scripts_.Attach(member_->run(), jobs,
                  {.post = std::bind_front(&ClusterMember::Post, member_.get()),
                   .compiled = events_.compiled_script});
  subscribers_ = std::make_unique<SubscriberExchange>(
      SubscriberExchange::Parts{env_.clock, env_.scheduler, jobs, pubsub,
                                std::bind_front(&ClusterMember::Post, member_.get()),
                                std::bind_front(&ClusterNode::IsBusy, this)},
      member_->run(), KeyedHash{move_options_.hash_seed});
  pubsub_ = &pubsub;
  rpc_ = &rpc;
  rows_ = &rows;
  rpc.peers.post = std::bind_front(&ClusterMember::Post, member_.get());
  rpc.peers.node = self();
  rpc.peers.topology = [this]() -> const Topology& { return *member_->topology(); };
  LearnSlots();
}

Result<void> ClusterNode::SetSecrets(const std::vector<std::string>& secrets) {
  if (secrets.empty()) return {};
  TRY(TlsContext tls, TlsContext::WithKeys(secrets));
  links_->SetTls(std::move(tls));
  warning_reports_.SetSecrets(secrets);
  ConfigureWatchdog();
  return {};
}

Result<void> ClusterNode::Begin(Shard& shard, Replication& replication, bool state_is_whole) {
  DCHECK(rpc_ != nullptr && shard_ == nullptr);  // Begin is called once, after Attach
  shard_ = &shard;
  disk_watch_ = &replication.persistence()->disk_watch();
  streams_ = &replication.streams();
  if (is_witness_ && IsWorthKeeping(shard.keys(), shard.now()))
    return Fail(Code::kUnavailable,
                "a witness keeps no data, and this node has some. Start it without "
                "cluster-witness, or with an empty directory");
  copy_ = std::make_unique<ClusterReplica>(
      env_.disk, shard, replication,
      ClusterReplica::Events{.wake = [this] { env_.scheduler.RequestIteration(); },
                             .is_busy = [this] { return events_.is_busy(); },
                             .appointed = [this] { ConfigureWatchdog(); },
                             .failed = [this](const Error& error) { events_.failed(error); }});
  read_lease_ = std::make_unique<ReadLease>(env_.clock, env_.scheduler, *member_, *copy_);
  read_grants_ = std::make_unique<ReadGrants>(env_.clock, env_.scheduler, *member_, shard);
  requests_->Loaded(shard, *copy_);
  TRY_VOID(copy_->Begin(*member_));
  moves_ = std::make_unique<SlotMoves>(*rpc_, *member_, move_options_, [this] {
    slots_are_free_ = true;
    env_.scheduler.RequestIteration();
  });
  logins_ = std::make_unique<ShardLogins>(*rpc_, env_.random, *member_, *moves_);
  moves_->SetBusy([this](const SlotSet& slots) {
    return rows_->outgoing().KeepsSlots(slots) || logins_->IsUnderWay(slots) ||
           rows_->skipper().is_due();
  });
  moves_->SetStandbyRecord([this] {
    uint64_t record = 0;
    for (const TopologyNode& node : topology()->nodes)
      if (node.standby) record = std::max(record, copy_->ConfirmedBy(node.id));
    return record;
  });
  if (member_->has_cluster() &&
      (replication.persistence()->state_given() || copy_->rollback() == Rollback::kDone))
    rows_->skipper().RecordRollback(replication.persistence()->options().id_margin);
  member_->Begin(*copy_, state_is_whole);
  LearnSlots();
  if (!seeds_.empty() && !member_->has_cluster() && IsWorthKeeping(shard.keys(), shard.now())) {
    admission_.StayOut();
    Log(LogLevel::kWarning, "{}", admission_.WhyOutside(nullptr, self()));
  } else if (!seeds_.empty()) {
    member_->Join(seeds_);
  } else if (!member_->has_cluster()) {
    Log(LogLevel::kNotice,
        "This node belongs to no cluster yet. Create one with `cloakroom-cli cluster create`");
  }
  return {};
}

void ClusterNode::Accepted(NodeConnection connection) {
  const Topology* const newest = topology();
  const TopologyShard* const own = newest == nullptr ? nullptr : newest->ShardWith(self());
  if (connection.use == LinkUse::kReplication) {
    // Reject a replica that no longer belongs to this shard. It reconnects to the right primary.
    const bool has_copy = own != nullptr && std::any_of(own->replicas.begin(), own->replicas.end(),
                                                        [&connection](const ShardReplica& copy) {
                                                          return copy.node == connection.peer;
                                                        });
    if (has_copy) events_.replica_accepted(std::move(connection.stream));
    return;
  }
  if (connection.use == LinkUse::kForPrimary) {
    const NodeId target =
        connection.target == kNoNode && own != nullptr ? own->primary : connection.target;
    const TopologyNode* const primary = newest == nullptr ? nullptr : newest->Find(target);
    if (primary == nullptr) return;  // the connecting node will retry
    if (target != self()) return relay_->Accept(std::move(connection.stream), *primary);
  }
  clients_.Add(std::move(connection.stream));
}

/// Accepts a forwarded client. A channel from an earlier epoch is refused, because another primary
/// may have answered its requests since. A sender that is still waiting retries.
void ClusterNode::AcceptClient(StreamPtr channel, std::string_view greeting,
                               const std::optional<LinkLabel>& label) {
  const TopologyShard* const shard = label && topology() != nullptr
                                         ? topology()->FindShard(static_cast<ShardId>(label->shard))
                                         : nullptr;
  if (shard == nullptr || label->epoch >= shard->epoch)
    return events_.client_accepted(std::move(channel), greeting);
  static_cast<void>(channel->TryWrite({&kFarewell, 1}));
}

void ClusterNode::TakeDetour(ShardId shard, const PeerAddress& via) {
  health_.RecordDetour(shard);
  const auto leads_there = [&via](const TopologyNode& node) { return node.link_address() == via; };
  if (std::ranges::any_of(topology()->nodes, leads_there)) shard_links_->To(shard).SetDetour(via);
}

/// Lets each component of this node edit the next topology. Returns whether anything changed.
bool ClusterNode::ChangeTopology(Topology& next) {
  bool changes = moves_ != nullptr && moves_->Change(next);
  changes |= logins_ != nullptr && logins_->Change(next);
  changes |= is_here_ && rows_->skipper().Change(next);
  changes |= requests_ && requests_->Change(next);
  changes |= shard_ != nullptr && outside_replicas_.Change(next, member_->led_epoch(), *streams_);
  changes |= shard_ != nullptr && events_.change(next);
  changes |= is_here_ && standby_watch_.Change(next, *member_, *shard_);
  changes |= supersession_->Change(next);
  return changes;
}

void ClusterNode::TopologyChanged() {
  const Topology& newest = *member_->topology();
  links_->SetCluster(newest.cluster);
  links_->Learn(newest);
  ConfigureWatchdog();
  admission_.Learn(newest, self());
  shard_links_->Learn(newest, self());
  scripts_.Learn(newest, self());
  LearnSlots();
  if (std::exchange(voters_, newest.voters.size()) != newest.voters.size()) {
    Log(LogLevel::kNotice, "The cluster has {} voters{}", voters_,
        voters_ < kFailoverVotersMin ? ". With fewer than 3, there is no automatic failover" : "");
  }
  topology_is_new_ = may_be_superseded_ = true;
  env_.scheduler.RequestIteration();
}

void ClusterNode::ConfigureWatchdog() {
  if (const Topology* const newest = member_->topology())
    watchdog_.Configure(*newest, links_->identity(), member_->run());
}

/// Called when the topology or this node's role has changed.
void ClusterNode::LearnSlots() {
  if (rows_ == nullptr || member_->topology() == nullptr) return;
  subscribers_->OnTopologyChanged(*member_->topology(), self());
  if (moves_ == nullptr) return rows_->OnTopologyChanged(*member_->topology());
  moves_->OnTopologyChanged();
  StandbyWatch::OnTopologyChanged(*member_->topology(), *streams_);
  has_many_ = member_->topology()->shards.size() > 1;
  has_shard_ = member_->topology()->ShardWith(self()) != nullptr;
  is_standby_ = member_->is_standby();
  had_many_ = had_many_ || has_many_;
  RpcPeers& peers = rpc_->peers;
  peers.own = has_many_ ? &moves_->own() : nullptr;
  peers.held = held_slots();
  shard_->keys().SetOwnSlots(peers.own, peers.held);
  rows_->OnTopologyChanged(*member_->topology());
  logins_->OnTopologyChanged();
  read_lease_->OnTopologyChanged();
}

void ClusterNode::TakeMessage(const NodeMessage& message) {
  if (topology() != nullptr) event_relay_.OnMessage(message, *topology());
  scripts_.OnMessage(message);
  subscribers_->OnMessage(message);
  if (message.kind == NodeMessageKind::kForecast) events_.forecast(message.from, message.payload);
  if (message.kind == NodeMessageKind::kBackup) events_.backup(message.from, message.payload);
  if (message.kind == NodeMessageKind::kDiskHealth)
    disks_->OnMessage(message.from, message.payload);
  if (message.kind == NodeMessageKind::kWarnings)
    warning_reports_.OnMessage(message.from, message.payload);
  requests_->OnMessage(message);
  if (moves_ == nullptr) return;
  if (message.kind == NodeMessageKind::kReadLease || message.kind == NodeMessageKind::kReadGranted)
    return TakeReadLeaseMessage(message);
  if (rpc_->is_log_closed) return;
  moves_->OnMessage(message);
  rpc_->transport.OnMessage(message);
  env_.scheduler.RequestIteration();
}

void ClusterNode::TakeReadLeaseMessage(const NodeMessage& message) {
  const Result<ShardMessage> read = DecodeShardPayload(message.kind, message.payload);
  if (!read) return;
  if (message.kind == NodeMessageKind::kReadGranted) return read_lease_->OnAnswer(*read);
  const bool may_grant = moves_->held().none() && !copy_->IsBusy() && !supersession_->is_asking();
  read_grants_->OnRequest(message.from, *read, may_grant);
}

ReachChecks::Verdict ClusterNode::CheckReach(NodeId node) {
  return reach_->Check(*topology(), node,
                       [this](NodeId id) { return member_->SinceContactMs(id); });
}

/// A primary that can no longer serve, or is about to stop, does not wait for a better successor.
std::optional<bool> ClusterNode::IsReachedSuccessor(NodeId node) {
  if (InjectBug(Bug::kHandsOverUnreached)) return true;
  if (departure_->is_urgent() || disks_->Of(self()).state != DiskState::kOk) return true;
  return CheckReach(node).is_reached;
}

// Work done in each event-loop iteration

void ClusterNode::WatchSupersession() {
  supersession_->Step(is_caught_up_ && !member_->leads());
  if (!std::exchange(may_be_superseded_, false) || successor() == successor_) return;
  successor_ = successor();
  if (successor_ == kNoCluster) stranger_.clear();  // Its advice is outdated.
  const std::string notice = supersession_->Notice();
  LogLine(LogLevel::kWarning, notice.empty() ? "This cluster serves data again" : notice);
  events_.superseded(notice.empty() ? "" : "CLUSTERDOWN " + notice);
}

bool ClusterNode::BeginIteration() {
  WatchSupersession();
  if (scripts_.TakeFlush()) events_.scripts_flushed();
  if (std::exchange(topology_is_new_, false)) {
    // A node that has just got in sync starts its last check for readiness at once.
    health_due_us_ = topology_changed_us_ = env_.clock.MonotonicUs();
    events_.topology_changed();
  }
  for (const ShardId shard : std::exchange(with_new_primary_, {})) {
    if (is_here_ && shard == member_->shard()) continue;
    if (moves_ != nullptr) moves_->OnOtherPrimaryChanged();
    events_.other_primary_changed(shard);
  }
  if (copy_ == nullptr) return true;
  copy_->PropagateAcks();  // replies may be waiting for acknowledgments
  read_grants_->Advance();
  has_fresh_copy_ = copy_->IsFresh(env_.clock.MonotonicUs()) && has_shard_ && !is_standby_;
  const bool may_serve = !member_->leads() || !supersession_->is_asking();
  is_caught_up_ = may_serve && copy_->IsCaughtUp(env_.clock.BootUs()) && has_fresh_copy_;
  if (std::exchange(slots_are_free_, false)) events_.slots_released();
  const bool serves = may_serve && member_->Serves();
  if (serves && is_here_ && holds_replies_) {
    // Send the replies that have waited for the lease first, because the lease may expire again
    // during the next command.
    moves_timer_->Start(0);
    return false;
  }
  if (serves == is_here_) return true;
  if (!serves && member_->RenewsLease()) return false;
  is_here_ = serves;
  copy_->SetServing(serves);
  if (!serves) logins_->Stop();
  LearnSlots();
  events_.primary_changed(serves);
  if (serves) {
    became_primary_ms_ = shard_->steady();
    // The time of the last record is too tight, because a slot migration can make a session
    // appear a little younger.
    SessionSpace& sessions = shard_->keys().sessions();
    sessions.set_possible_loss(std::max(sessions.possible_loss(), shard_->now() - 1));
    first_record_ = rpc_->Await(AckLevel::kReplicas);
  }
  return true;
}

bool ClusterNode::DelaysScripts() const {
  constexpr TimeMs kReplicasConnectMs = 500;
  if (InjectBug(Bug::kScriptsDelayHandOver)) return false;
  if (member_->is_handing_over() || (is_here_ && departure_->has_just_begun())) return true;
  // The request to take over stays in the topology if the cluster fails meanwhile.
  if (!is_here_)
    return IsSuccessor() && !InjectBug(Bug::kSuccessorRunsScripts) &&
           env_.clock.MonotonicUs() - topology_changed_us_ < SuccessorWait::kLimitMs * 1000;
  // A predecessor that has failed was last heard longer ago, so no script waits for it.
  return rpc_->wind_down.is_on() || (shard_->steady() - became_primary_ms_ < kReplicasConnectMs &&
                                     (!shard_->HasReached(AckLevel::kReplicas, first_record_) ||
                                      HasLaggingReplica(kReplicasConnectMs)));
}

bool ClusterNode::MayLackOwnSlots() const {
  if (EncodesLaterTopology(shard_->keys().origin(), *topology())) return true;
  // Slots move to a shard as soon as its in-sync replicas have their data.
  const TopologyShard* const shard = has_many_ ? topology()->ShardWith(self()) : nullptr;
  return shard != nullptr && !topology()->Find(self())->delayed &&
         std::ranges::none_of(shard->replicas, [this](const ShardReplica& each) {
           return each.node == self() && each.in_sync;
         });
}

bool ClusterNode::IsSuccessor() const {
  const TopologyShard* const shard = topology() ? topology()->ShardWith(self()) : nullptr;
  return shard != nullptr && shard->wanted == self();
}

bool ClusterNode::HasLaggingReplica(TimeMs contact_ms) const {
  const TopologyShard* const shard = topology() ? topology()->ShardWith(self()) : nullptr;
  return shard != nullptr && std::ranges::any_of(shard->replicas, [&](const ShardReplica& each) {
           return !each.in_sync && !topology()->Find(each.node)->delayed &&
                  member_->AbsentMs(each.node).value_or(contact_ms) < contact_ms;
         });
}

bool ClusterNode::EndIteration(int64_t slice_us, size_t served) {
  const int64_t now_us = env_.clock.MonotonicUs();
  if (const Topology* const known = topology(); known != nullptr && disk_watch_ != nullptr) {
    disks_->Update(*known, {disk_watch_->state(), disk_watch_->recent_stall_ms()},
                   disk_watch_->wait_ms());
    if (member_->leads() && disks_->TakeHandOver(*known)) member_->HandOver();
  }
  if (now_us >= health_due_us_) static_cast<void>(Health());
  if (copy_ != nullptr) standby_watch_.Step(*member_, *shard_, *copy_, *streams_, now_us);
  requests_->Step();
  scripts_.Step(now_us);
  if (member_->topology() != nullptr && pubsub_->NameCount() > 0) {
    event_relay_.Announce(*member_->topology(), self(), pubsub_->HasSessionListeners());
    events_timer_->StartRound(EventRelay::kAnnounceUs / 1000);
  }
  if (event_relay_.any()) event_relay_.Flush(*topology(), self(), rpc_->shard.replica_acks());
  if (!is_here_) return false;
  // Only a chosen topology can appoint a primary.
  DCHECK(moves_ != nullptr && member_->topology() != nullptr);
  moves_->Served(served, now_us);
  bool more = moves_->Step(slice_us);
  if (logins_->Step()) more = true;
  const bool waits = moves_->any_under_way() || !logins_->idle() || rows_->IsDue(kRowsSoonMs);
  if (!more && waits) moves_timer_->StartRound(kMoveStepMs);
  return more || slots_are_free_;  // clients are waiting for the released slots
}

void ClusterNode::Publish(std::string_view channel, std::string_view payload, bool sharded,
                          bool by_all_shards) {
  if (member_->leads())
    event_relay_.Publish(channel, payload, sharded, by_all_shards);
  else if (topology() != nullptr)
    event_relay_.PublishFromReplica(*topology(), self(), channel, payload, sharded);
}

}  // namespace cloakroom
