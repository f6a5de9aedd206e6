#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redis_compat/cluster/event_relay.h"
#include "redis_compat/cluster/health_watch.h"
#include "redis_compat/cluster/node_requests.h"
#include "redis_compat/cluster/outside_replicas.h"
#include "redis_compat/cluster/script_exchange.h"
#include "redis_compat/cluster/standby_watch.h"
#include "redis_compat/cluster/subscriber_exchange.h"
#include "redis_compat/cluster/supersession.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/links/inbound_links.h"
#include "store/cluster/links/link_network.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/logins/shard_logins.h"
#include "store/cluster/node/admission.h"
#include "store/cluster/node/departure.h"
#include "store/cluster/node/disk_reports.h"
#include "store/cluster/node/primary_relay.h"
#include "store/cluster/node/reach_checks.h"
#include "store/cluster/node/shard_links.h"
#include "store/cluster/node/warning_reports.h"
#include "store/cluster/node/watchdog.h"
#include "store/cluster/slots/slot_moves.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/process.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/replication/cluster_replica.h"
#include "store/replication/read_grants.h"
#include "store/replication/read_lease.h"
#include "store/replication/replication.h"
#include "store/shard/shard.h"
#include "store/tls/tls_layer.h"

namespace cloakroom {

class ShardRows;

/// Makes a server a cluster node. It connects the ClusterMember, the links to other nodes, the
/// local replica of a shard, and slot migration.
class ClusterNode final : public ClusterControl {
 public:
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Network& network;
    Disk& disk;
    Random& random;
    Process& process;
    SideLoop& side_loop;
  };
  struct Events {
    /// Called when this node starts or stops serving its shard as the primary.
    std::function<void(bool is_here)> primary_changed;
    /// Called when the primary of `shard` has changed, unless this node is serving that shard.
    std::function<void(ShardId shard)> other_primary_changed;
    /// Called before an event-loop iteration if the topology has changed.
    std::function<void()> topology_changed;
    /// Called when held slots have been released: see `held_slots`.
    std::function<void()> slots_released;
    /// See ClusterMember::Events::answered.
    std::function<void()> answered = [] {};
    /// Called when clients can be forwarded again.
    std::function<void()> link_is_up;
    /// Called when another node opens a channel for one of its clients.
    std::function<void(StreamPtr channel, std::string_view greeting)> client_accepted;
    /// Called when a replica connects. It will send REPLICATE.
    std::function<void(StreamPtr stream)> replica_accepted;
    /// The text of a script that this node has compiled, or nullptr.
    std::function<const std::string*(std::string_view sha)> compiled_script;
    /// Called before an iteration if another node has flushed the scripts.
    std::function<void()> scripts_flushed;
    /// Whether a script is running and has yielded to the event loop.
    std::function<bool()> is_busy;
    /// Whether a reply waits for a Delivery::poll, or a command has yet to fetch the outcome of its
    /// call to another shard. A handover would lose that reply.
    std::function<bool()> has_unfinished_commands;
    /// Called with each kForecast message.
    std::function<void(NodeId from, std::string_view payload)> forecast;
    /// See ClusterMember::Events::change.
    std::function<bool(Topology& next)> change;
    /// Called with each kBackup message.
    std::function<void(NodeId from, std::string_view payload)> backup;
    /// Called with the error for commands on data once the cluster is superseded, or else with "".
    std::function<void(const std::string& refusal)> superseded;
    /// The disk has failed, or this node cannot join. The process must stop.
    std::function<void(const Error& error)> failed;
  };

  /// Starts voting and listening for other nodes. The shard may still be loading. Blocks.
  ///   directory_stamp  see ClusterMember::Options
  ///   errors           those of ClusterMember::Start and NodeLinks::Start; a bad secret
  [[nodiscard]] static Result<std::unique_ptr<ClusterNode>> Start(const Env& env,
                                                                  const Settings& settings,
                                                                  uint64_t directory_stamp);

  /// Applies changed options, such as this node's addresses, its memory and the migration rate.
  void SetOptions(const Settings& settings);
  /// Replaces the cluster secrets. An empty list or an error of TlsContext::WithKeys keeps them.
  [[nodiscard]] Result<void> SetSecrets(const std::vector<std::string>& secrets);
  /// Connects this node to its server, before the first iteration. `jobs` receives job outcomes.
  void Attach(JobTable& jobs, ShardRpc& rpc, ShardRows& rows, PubSub& pubsub, Events events);
  /// Opens a channel to the primary of `shard` for a client. nullptr: there is no connection now.
  [[nodiscard]] StreamPtr OpenChannel(ShardId shard, std::string_view greeting) {
    return shard_links_->Open(shard, greeting);
  }
  /// Sends a message to another node. It may be lost.
  void Post(NodeId to, NodeMessageKind kind, std::string_view payload) {
    member_->Post(to, kind, payload);
  }
  /// The memory of messages and migrating data that other nodes have yet to receive.
  [[nodiscard]] size_t BufferBytes() const {
    return links_->QueuedBytes() + (moves_ ? moves_->BufferBytes() : 0);
  }
  [[nodiscard]] WarningReports& warning_reports() { return warning_reports_; }
  /// Appends the warnings about standbys, and about replicas outside the cluster.
  void WarnOfRemoteReplicas(std::vector<ServerWarning>& warnings) const;
  [[nodiscard]] RemoteListeners& remote_listeners() { return event_relay_; }
  /// The network over which replicas follow their primary.
  [[nodiscard]] Network& network() { return *replica_network_; }

  /// Takes control of the local replica's role.
  ///   precondition     Attach was called, and the data is loaded
  ///   state_is_whole   see ClusterMember::Begin
  ///   errors           those of the disk
  [[nodiscard]] Result<void> Begin(Shard& shard, Replication& replication, bool state_is_whole);

  /// Called when the shard has reloaded its data: see ClusterReplica::Reloaded.
  [[nodiscard]] Result<void> Reloaded() { return copy_->Reloaded(); }

  /// Hands over before a shutdown: see Departure::Begin.
  [[nodiscard]] bool LeaveBeforeStop(TimeMs limit_ms, std::function<void()> then) {
    return departure_->Begin(limit_ms, std::move(then));
  }
  [[nodiscard]] const Departure& departure() const { return *departure_; }
  /// See ClusterMember::Withdraw.
  void Withdraw() {
    member_->Withdraw();
    if (read_lease_) read_lease_->Withdraw();
  }
  /// Called before a shutdown closes the log. From then on, neither a message of another shard nor
  /// a new topology writes a record. The senders retry, as after a crash.
  void StopWriting() {
    if (rpc_ != nullptr) rpc_->is_log_closed = true;
  }

  /// Called before each event-loop iteration. Delivers pending events, such as a change of role.
  ///   returns  false: this iteration must execute no commands. See ClusterMember::RenewsLease
  [[nodiscard]] bool BeginIteration();
  /// Called before an iteration during which a slow script is running.
  void BeginBusyIteration() {
    copy_->PropagateAcks();
    read_grants_->Advance();
    if (member_->topology() != nullptr && pubsub_->NameCount() > 0)
      event_relay_.Announce(*member_->topology(), self(), pubsub_->HasSessionListeners());
  }
  /// Whether the primary of any shard has changed since BeginIteration.
  [[nodiscard]] bool has_new_primary() const { return !with_new_primary_.empty(); }
  /// Called after the commands of each iteration. Migrates slots for about `slice_us`.
  ///   served   how many requests the iteration has executed
  ///   returns  whether the next iteration should begin at once
  [[nodiscard]] bool EndIteration(int64_t slice_us, size_t served);

  // ClusterControl
  [[nodiscard]] NodeId self() const override { return member_->node(); }
  [[nodiscard]] const Topology* topology() const override {
    // After a start, the other nodes may not be up yet to confirm the topology on this disk.
    return member_->topology() != nullptr ? member_->topology() : member_->newest_received();
  }
  [[nodiscard]] std::vector<ClusterWarning> Warnings() const override;
  [[nodiscard]] bool expects_topology() const override {
    return member_->has_cluster() || !seeds_.empty();
  }
  [[nodiscard]] bool serves() const override { return member_->Serves(); }
  [[nodiscard]] bool knows_newest_topology() const override {
    return member_->KnowsNewestTopology();
  }
  [[nodiscard]] bool has_fresh_copy() const override { return has_fresh_copy_; }
  [[nodiscard]] ClusterId successor() const override { return supersession_->successor(); }
  [[nodiscard]] bool is_caught_up() const override { return is_caught_up_; }
  [[nodiscard]] bool MayLackOwnSlots() const override;
  [[nodiscard]] bool HoldsReadLease() const override { return read_lease_ && read_lease_->Holds(); }
  [[nodiscard]] const SlotSet* held_slots() const override {
    return has_many_ ? &moves_->held() : nullptr;
  }
  [[nodiscard]] bool takes_over_slots() const override { return has_many_ && moves_->takes_over(); }
  [[nodiscard]] bool IsAboutToOwn(uint32_t slot) const override {
    return moves_ && moves_->IsAboutToOwn(slot);
  }
  /// See ClusterMember::MayAnswer.
  [[nodiscard]] bool may_answer() {
    holds_replies_ = !member_->MayAnswer();
    return !holds_replies_;
  }
  void Publish(std::string_view channel, std::string_view payload, bool sharded,
               bool by_all_shards) override;
  [[nodiscard]] RemoteSubscribers* subscribers() override { return subscribers_.get(); }
  [[nodiscard]] Moves moves() const override;
  [[nodiscard]] bool DelaysScripts() const override;
  /// Whether the topology asks this replica to take over.
  [[nodiscard]] bool IsSuccessor() const;
  /// Whether a node of this shard should be in sync but is not, with contact within `contact_ms`.
  [[nodiscard]] bool HasLaggingReplica(TimeMs contact_ms = kAliveMs) const;
  [[nodiscard]] CrossShardLogins* logins() override {
    return had_many_ ? &logins_->cross_shard() : nullptr;
  }
  [[nodiscard]] UserChecks* user_checks() override {
    return has_many_ ? &logins_->checks() : nullptr;
  }
  [[nodiscard]] BindingAgreement* bindings() override {
    return has_many_ ? &logins_->bindings() : nullptr;
  }
  [[nodiscard]] SharedScripts* scripts() override { return &scripts_; }
  void SetRunningRequest(std::string_view request) override {
    watchdog_.SetRunningRequest(request);
  }
  [[nodiscard]] bool HasStalledPrimary(std::string_view request) const override {
    return watchdog_.IsSuspect(request);
  }
  [[nodiscard]] bool IsBusy(NodeId node) const override {
    return member_->liveness().WasBusy(node);
  }
  [[nodiscard]] bool HasFullDisk(NodeId node) const override {
    return disks_->Of(node).state == DiskState::kFull;
  }
  [[nodiscard]] bool WereAcksDelayed(TimeMs span_ms) const override {
    return member_->WereAcksDelayed(span_ms);
  }
  void OnOutsideReplica() override { outside_replicas_.OnRequest(member_->leads()); }
  [[nodiscard]] Contact LastContact(NodeId node) const override;
  [[nodiscard]] ClusterHealth Health() override;
  void ForEachLink(FunctionRef<void(const Link& link)> visit) const override;
  [[nodiscard]] ClusterRequests& requests() override { return *requests_; }

 private:
  ClusterNode(const Env& env, const Settings& settings);
  [[nodiscard]] Result<void> Open(const Settings& settings, uint64_t directory_stamp);
  [[nodiscard]] TopologyNode EntryFor(const Settings& settings) const;
  void Accepted(NodeConnection connection);
  void AcceptClient(StreamPtr channel, std::string_view greeting,
                    const std::optional<LinkLabel>& label);
  void TakeDetour(ShardId shard, const PeerAddress& via);
  [[nodiscard]] bool ChangeTopology(Topology& next);
  void TopologyChanged();
  void ConfigureWatchdog();
  void LearnSlots();
  void TakeMessage(const NodeMessage& message);
  void TakeReadLeaseMessage(const NodeMessage& message);
  [[nodiscard]] ReachChecks::Verdict CheckReach(NodeId node);
  [[nodiscard]] std::optional<bool> IsReachedSuccessor(NodeId node);
  void RecordStranger(const PeerAddress& from, std::string_view message);
  [[nodiscard]] bool HasStranger() const;
  void WatchSupersession();

  const Env env_;
  const int64_t started_us_;
  const bool is_witness_;
  Events events_;
  ShardRpc* rpc_ = nullptr;
  PubSub* pubsub_ = nullptr;
  ShardRows* rows_ = nullptr;  // nullptr: Attach was not called yet
  TlsLayer tls_;
  Watchdog watchdog_{env_.clock, env_.scheduler, env_.side_loop};
  std::unique_ptr<ClusterMember> member_;
  std::unique_ptr<NodeLinks> links_;
  std::unique_ptr<LinkNetwork> replica_network_;
  std::unique_ptr<ShardLinks> shard_links_;
  std::unique_ptr<PrimaryRelay> relay_;
  std::unique_ptr<ReachChecks> reach_;
  std::unique_ptr<Departure> departure_;
  ScriptExchange scripts_{env_.clock};
  std::unique_ptr<SubscriberExchange> subscribers_;
  EventRelay event_relay_;
  std::unique_ptr<Timer> events_timer_;  // wakes the loop while there are subscribers
  InboundLinks clients_{env_.scheduler, std::bind_front(&ClusterNode::AcceptClient, this)};
  std::vector<PeerAddress> seeds_;
  Admission admission_{env_.clock,
                       [this](const PeerAddress& to) { return links_->TroubleWith(to); }};
  std::unique_ptr<NodeRequests> requests_;
  std::unique_ptr<DiskReports> disks_;
  std::unique_ptr<Supersession> supersession_;
  ClusterId successor_ = kNoCluster;  // as last reported by `superseded`
  bool may_be_superseded_ = true;     // whether `successor_` must be looked up again
  WarningReports warning_reports_{env_.clock, [this](NodeId to, std::string_view payload) {
                                    Post(to, NodeMessageKind::kWarnings, payload);
                                  }};
  HealthWatch health_{env_.clock};
  OutsideReplicas outside_replicas_{env_.clock};
  StandbyWatch standby_watch_{env_.clock};
  int64_t health_due_us_ = 0;  // when to call Health next

  Shard* shard_ = nullptr;  // nullptr: the shard is loading
  const DiskWatch* disk_watch_ = nullptr;
  ReplicationStreams* streams_ = nullptr;
  std::unique_ptr<ClusterReplica> copy_;
  std::unique_ptr<ReadLease> read_lease_;
  std::unique_ptr<ReadGrants> read_grants_;
  SlotMoves::Options move_options_;
  std::unique_ptr<SlotMoves> moves_;                     // nullptr: the shard is loading
  std::unique_ptr<ShardLogins> logins_;                  // nullptr: the shard is loading
  mutable std::pair<uint64_t, uint32_t> slots_to_move_;  // a cache: topology version, slot count
  bool has_many_ = false;                                // whether there are several shards
  // Whether this process has ever seen several shards; a login may outlast its target shard.
  bool had_many_ = false;
  std::unique_ptr<Timer> moves_timer_;     // wakes the loop, mostly during slot migration
  bool slots_are_free_ = false;            // a slots_released event is pending
  bool topology_is_new_ = false;           // a topology_changed event is pending
  std::vector<ShardId> with_new_primary_;  // shards with a pending other_primary_changed event
  uint64_t first_record_ = 0;              // the newest record when this node became the primary
  TimeMs became_primary_ms_ = 0;           // steady time
  int64_t topology_changed_us_ = 0;        // when `topology_changed` was last raised
  bool is_here_ = false;                   // the role last reported by `primary_changed`
  bool holds_replies_ = false;             // `may_answer` last returned false
  bool has_shard_ = false;                 // according to the newest topology
  bool is_standby_ = false;  // likewise. A standby's copy is never fresh enough for reads
  bool has_fresh_copy_ = false;
  bool is_caught_up_ = false;
  size_t voters_ = 0;        // the number of voters that was last logged
  std::string stranger_;     // a warning: see RecordStranger
  int64_t stranger_us_ = 0;  // when that warning was last raised
};

}  // namespace cloakroom
