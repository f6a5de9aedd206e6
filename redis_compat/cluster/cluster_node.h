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
#include "redis_compat/cluster/script_exchange.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/cluster/failover/cluster_member.h"
#include "store/cluster/links/inbound_links.h"
#include "store/cluster/links/link_network.h"
#include "store/cluster/links/node_links.h"
#include "store/cluster/logins/shard_logins.h"
#include "store/cluster/node/admission.h"
#include "store/cluster/node/disk_reports.h"
#include "store/cluster/node/primary_relay.h"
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

/// A server's part in a cluster. It ties together the member, which agrees with the other nodes,
/// the connections between them, this server's copy of a shard, and the slots that move to other
/// shards.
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
    /// This node begins to serve the data of its shard, or ceases to.
    std::function<void(bool is_here)> primary_changed;
    /// Another node has become the primary of `shard`, or none is.
    std::function<void(ShardId shard)> other_primary_changed;
    /// The topology is another one. Called before a turn.
    std::function<void()> topology_changed;
    /// Slots are not held any more: see held_slots.
    std::function<void()> slots_released;
    /// See ClusterMember::Events::answered.
    std::function<void()> answered = [] {};
    /// Clients can be forwarded again.
    std::function<void()> link_is_up;
    /// Another node has opened a channel for one of its clients.
    std::function<void(StreamPtr channel, std::string_view greeting)> client_accepted;
    /// Another node has connected, and will say REPLICATE.
    std::function<void(StreamPtr stream)> replica_accepted;
    /// Whether this node has subscribers.
    std::function<bool()> has_subscribers;
    std::function<bool()> has_session_listeners;
    /// Another node has sent a key event or a message for them.
    EventRelay::Receive message;
    /// The text of a script that this node has compiled, or nullptr.
    std::function<const std::string*(std::string_view sha)> compiled_script;
    /// Another node has flushed the scripts. Called before a turn.
    std::function<void()> scripts_flushed;
    /// Asks whether a script is under way that has paused.
    std::function<bool()> is_busy;
    /// Asks whether a reply waits for a Delivery::poll. A handover would lose that reply.
    std::function<bool()> has_polled_replies;
    /// Another node has sent kForecast.
    std::function<void(NodeId from, std::string_view payload)> forecast;
    /// See ClusterMember::Events::change.
    std::function<bool(Topology& next)> change;
    /// Another node has sent kSnapshot.
    std::function<void(NodeId from, std::string_view payload)> snapshot;
    /// The disk has failed, or this node cannot join. The process must stop.
    std::function<void(const Error& error)> failed;
  };

  /// Starts to vote and to listen for other nodes. The shard may still be loading. Blocks.
  ///   directory_stamp  see ClusterMember::Options
  ///   errors           those of ClusterMember::Start and NodeLinks::Start; a bad secret
  [[nodiscard]] static Result<std::unique_ptr<ClusterNode>> Start(const Env& env,
                                                                  const Settings& settings,
                                                                  uint64_t directory_stamp);

  /// Applies changed options: where others reach this node, its memory, and how fast slots move.
  void SetOptions(const Settings& settings);
  /// Replaces the secrets. None: they stay as they are.
  ///   errors  those of TlsContext::WithKeys; then the old ones stay, too
  [[nodiscard]] Result<void> SetSecrets(const std::vector<std::string>& secrets);
  /// Connects this node with its server, before the first turn. `jobs` gets the outcomes of
  /// requests.
  void Attach(JobTable& jobs, ShardRpc& rpc, ShardRows& rows, Events events);
  /// Opens a channel to the primary of `shard` for a client. nullptr: there is no connection to it
  /// now.
  [[nodiscard]] StreamPtr OpenChannel(ShardId shard, std::string_view greeting) {
    return shard_links_->Open(shard, greeting);
  }
  /// Sends a message to another node. It may be lost.
  void Post(NodeId to, NodeMessageKind kind, std::string_view payload) {
    member_->Post(to, kind, payload);
  }
  [[nodiscard]] WarningReports& warning_reports() { return warning_reports_; }
  /// The subscribers at other nodes.
  [[nodiscard]] RemoteListeners& remote_listeners() { return event_relay_; }
  /// The network over which copies follow their primary.
  [[nodiscard]] Network& network() { return *replica_network_; }

  /// Directs the copy of the shard from now on.
  ///   precondition     the state is loaded
  ///   state_is_whole   see ClusterMember::Begin
  ///   errors           those of the disk
  [[nodiscard]] Result<void> Begin(Shard& shard, Replication& replication, bool state_is_whole);

  /// The shard has loaded its state again: see ClusterReplica::Reloaded.
  ///   errors  those of the disk
  [[nodiscard]] Result<void> Reloaded() { return copy_->Reloaded(); }

  /// Hands the primary's role over, because the server is about to stop. `then` is called from the
  /// loop when that has succeeded, or after a second.
  ///   returns  false: there is nothing to hand over, or it was tried already. `then` is not called
  [[nodiscard]] bool LeaveBeforeStop(std::function<void()> then);
  /// See ClusterMember::Withdraw.
  void Withdraw() {
    member_->Withdraw();
    if (read_lease_) read_lease_->Withdraw();
  }

  /// Called before each turn. Tells the server whether it may serve.
  ///   returns  false: in this turn nothing may be executed. See ClusterMember::RenewsLease
  [[nodiscard]] bool BeginTurn();
  /// Called before a turn in which a slow script goes on.
  void BeginBusyTurn() {
    copy_->HandOnConfirmations();
    read_grants_->Advance();
    if (member_->topology() != nullptr && events_.has_subscribers())
      event_relay_.Announce(*member_->topology(), self(), events_.has_session_listeners());
  }
  /// Whether a shard has lost or got a primary since BeginTurn.
  [[nodiscard]] bool has_new_primary() const { return !with_new_primary_.empty(); }
  /// Called after the commands of each turn. Moves slots for about `slice_us`.
  ///   served   how many requests the turn has taken
  ///   returns  whether the next turn should begin at once
  [[nodiscard]] bool EndTurn(int64_t slice_us, size_t served);

  // ClusterControl
  [[nodiscard]] NodeId self() const override { return member_->node(); }
  [[nodiscard]] const Topology* topology() const override {
    // After a start, the other nodes may not be there to confirm what is on this disk.
    return member_->topology() != nullptr ? member_->topology() : member_->newest_heard();
  }
  [[nodiscard]] std::vector<std::string> Warnings() const override;
  [[nodiscard]] bool expects_topology() const override {
    return member_->has_cluster() || !seeds_.empty();
  }
  [[nodiscard]] bool serves() const override { return member_->Serves(); }
  [[nodiscard]] bool knows_newest_topology() const override {
    return member_->KnowsNewestTopology();
  }
  [[nodiscard]] bool has_fresh_copy() const override { return has_fresh_copy_; }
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
               bool by_all_shards) override {
    event_relay_.Publish(channel, payload, sharded, by_all_shards);
  }
  [[nodiscard]] Moves moves() const override;
  [[nodiscard]] CrossShardLogins* logins() override {
    return had_many_ ? &logins_->cross_shard() : nullptr;
  }
  [[nodiscard]] UserChecks* user_checks() override {
    return has_many_ ? logins_->checks() : nullptr;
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
  [[nodiscard]] bool WereAcksDelayed(TimeMs span_ms) const override {
    return member_->WereAcksDelayed(span_ms);
  }
  [[nodiscard]] Heard HeardOf(NodeId node) const override;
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
  void NoteStranger(const PeerAddress& from, std::string_view message);
  [[nodiscard]] bool HasStranger() const;

  const Env env_;
  const int64_t started_us_;
  const bool is_witness_;
  Events events_;
  ShardRpc* rpc_ = nullptr;
  ShardRows* rows_ = nullptr;  // nullptr: Attach was not called yet
  TlsLayer tls_;
  Watchdog watchdog_{env_.clock, env_.scheduler, env_.side_loop};
  std::unique_ptr<ClusterMember> member_;
  std::unique_ptr<NodeLinks> links_;
  std::unique_ptr<LinkNetwork> replica_network_;
  std::unique_ptr<ShardLinks> shard_links_;
  std::unique_ptr<PrimaryRelay> relay_;
  ScriptExchange scripts_{env_.clock};
  EventRelay event_relay_;
  std::unique_ptr<Timer> events_timer_;  // asks for a turn while there are subscribers
  InboundLinks clients_{env_.scheduler, std::bind_front(&ClusterNode::AcceptClient, this)};
  std::vector<PeerAddress> seeds_;
  Admission admission_{env_.clock,
                       [this](const PeerAddress& to) { return links_->TroubleWith(to); }};
  std::unique_ptr<NodeRequests> requests_;
  std::unique_ptr<DiskReports> disks_;
  WarningReports warning_reports_{env_.clock, [this](NodeId to, std::string_view payload) {
                                    Post(to, NodeMessageKind::kWarnings, payload);
                                  }};
  HealthWatch health_{env_.clock};
  int64_t health_due_us_ = 0;  // when it is to look next

  Shard* shard_ = nullptr;  // nullptr: it is loading
  const DiskWatch* disk_watch_ = nullptr;
  std::unique_ptr<ClusterReplica> copy_;
  std::unique_ptr<ReadLease> read_lease_;
  std::unique_ptr<ReadGrants> read_grants_;
  SlotMoves::Options move_options_;
  std::unique_ptr<SlotMoves> moves_;                     // nullptr: the shard is loading
  std::unique_ptr<ShardLogins> logins_;                  // nullptr: the shard is loading
  mutable std::pair<uint64_t, uint32_t> slots_to_move_;  // with the version that has so many
  bool has_many_ = false;                                // whether there are several shards
  bool had_many_ = false;  // in this process; a login may outlast the shard that it went to
  std::unique_ptr<Timer> moves_timer_;     // asks for a turn, mostly while slots move
  bool slots_are_free_ = false;            // the server has not been told
  bool topology_is_new_ = false;           // the server has not been told
  std::vector<ShardId> with_new_primary_;  // the server has not been told
  bool is_here_ = false;                   // what the server was told last
  bool holds_replies_ = false;             // may_answer has last said no
  bool has_shard_ = false;                 // by the newest topology
  bool has_fresh_copy_ = false;
  size_t voters_ = 0;        // how many the topology has
  std::string stranger_;     // a warning: see NoteStranger
  int64_t stranger_us_ = 0;  // when that was

  std::unique_ptr<Timer> leaving_;  // asks whether the role is handed over; see LeaveBeforeStop
  int64_t leaves_until_us_ = 0;
};

}  // namespace cloakroom
