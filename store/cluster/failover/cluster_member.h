#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/check.h"
#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/failover/attendance.h"
#include "store/cluster/failover/detour_finder.h"
#include "store/cluster/failover/election.h"
#include "store/cluster/failover/in_sync_replicas.h"
#include "store/cluster/failover/lease.h"
#include "store/cluster/failover/lease_voter.h"
#include "store/cluster/failover/liveness.h"
#include "store/cluster/failover/shard_host.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/failover/successor_wait.h"
#include "store/cluster/topology/topology_register.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// This node's membership in a cluster. It votes, replaces failed primaries, and makes the local
/// replica lead or follow. It has no sockets: its owner sends and delivers the messages.
class ClusterMember {
 public:
  struct Options {
    std::string directory;  // the directory that holds this node's vote
    TopologyNode self{};    // how others reach this node; id and build are set here
    /// The settings of a cluster that Bootstrap creates.
    std::map<std::string, std::string> settings{};
    /// Changes when the directory is copied or restored from a copy.
    uint64_t directory_stamp = 0;
  };
  struct Events {
    std::function<void(const PeerAddress& to, std::string message)> send;
    /// Called when a newer topology has been chosen.
    std::function<void()> changed;
    /// Called repeatedly while the primary of `shard` is reachable only through the node at `via`.
    std::function<void(ShardId shard, const PeerAddress& via)> detour =
        [](ShardId /*shard*/, const PeerAddress& /*via*/) {};
    /// Called repeatedly while the primary of `shard` is directly reachable.
    std::function<void(ShardId shard)> direct = [](ShardId /*shard*/) {};
    /// Called repeatedly while neither the primary of `shard` nor a quorum has been heard for long.
    std::function<void(ShardId shard)> cut_off = [](ShardId /*shard*/) {};
    /// Whether clients of this node have sent requests to `shard` since the last call.
    std::function<bool(ShardId shard)> was_used = [](ShardId /*shard*/) { return false; };
    /// Called with each message of a kind that this class does not handle.
    std::function<void(const PeerAddress& from, const NodeMessage& message)> received =
        [](const PeerAddress& /*from*/, const NodeMessage& /*message*/) {};
    /// Called with each answer to a lease request, and each report of a node's topology version.
    std::function<void()> answered = [] {};
    /// Called when a busy node reports which request it is executing: see ShardMessage.
    std::function<void(uint64_t fingerprint)> busy_with = [](uint64_t /*fingerprint*/) {};
    /// Applies the changes that operators have requested to `next`, a copy of the newest topology.
    /// Called repeatedly. Returns whether it has changed anything.
    std::function<bool(Topology& next)> change = [](Topology& /*next*/) { return false; };
    /// Polled before a handover. Returns true once no work remains that only this node can finish.
    std::function<bool()> wind_down = [] { return true; };
    /// Asks the replicas to release their read leases. Returns whether none holds one.
    std::function<bool()> recall_reads = [] { return true; };
    /// Whether this primary may hand its role to the replica on `node`.
    std::function<bool(NodeId node)> may_take_over = [](NodeId /*node*/) { return true; };
    /// Whether all nodes can connect to `node`. No value: not known yet. Polled before a handover.
    std::function<std::optional<bool>(NodeId node)> is_reached = [](NodeId /*node*/) {
      return true;
    };
    /// How long the disk of `node` has been hung, or 0.
    std::function<TimeMs(NodeId node)> disk_hung_ms = [](NodeId /*node*/) { return 0; };
    /// See TopologyRegister::Events.
    std::function<Result<void>(NodeId from, const Topology& sent)> check_sender =
        [](NodeId /*from*/, const Topology& /*sent*/) { return Result<void>(); };
    /// Whether another process may have this node's id. If so, this one proposes no changes.
    std::function<bool()> may_be_second = [] { return false; };
    /// The disk has failed to sync. The process must stop at once.
    std::function<void(const Error& error)> failed;
  };
  struct Env {
    Clock& clock;
    Scheduler& scheduler;
    Disk& disk;
    Random& random;
  };

  /// Loads the vote: see TopologyRegister::Start. The node then votes, even while its data loads.
  [[nodiscard]] static Result<std::unique_ptr<ClusterMember>> Start(const Env& env, Options options,
                                                                    Events events);
  ~ClusterMember();

  [[nodiscard]] NodeId node() const { return register_->node(); }
  [[nodiscard]] uint64_t run() const { return register_->run(); }
  /// Whether this node belongs to a cluster, or once did.
  [[nodiscard]] bool has_cluster() const { return register_->has_cluster(); }
  /// See TopologyRegister::newest, `newest_received` and AskIfPrimariesKnow.
  [[nodiscard]] const Topology* topology() const { return register_->newest(); }
  [[nodiscard]] const Topology* newest_received() const { return register_->newest_received(); }
  [[nodiscard]] bool AskIfPrimariesKnow(uint64_t version) {
    return register_->AskIfPrimariesKnow(version);
  }
  /// The time since the last contact with `node`, direct or reported by voters, if there was any.
  [[nodiscard]] std::optional<TimeMs> SinceContactMs(NodeId node) const;
  /// SinceContactMs as placement sees it: see Attendance::SinceContactMs. It is 0 for this node.
  [[nodiscard]] std::optional<TimeMs> AbsentMs(NodeId node) const;

  /// Schedules a call of Events::change.
  void Consider() { tick_->Start(0); }
  /// Sends a message to another node. It may be lost.
  void Post(NodeId to, NodeMessageKind kind, std::string_view payload);
  /// Like Post, also to a node that is not listed, and before this node has confirmed a topology.
  /// An answer needs no address.
  void PostAt(NodeId to, const PeerAddress& address, NodeMessageKind kind,
              std::string_view payload) {
    register_->Post(to, address, kind, payload);
  }
  [[nodiscard]] bool is_delayed() const { return options_.self.delayed; }
  /// The option decides this when the node joins. From then on, only a promotion changes it.
  [[nodiscard]] bool is_standby() const;
  /// Updates this node's addresses and options. The change is then proposed for the topology.
  void SetSelf(const TopologyNode& self) { options_.self = self; }

  /// Takes control of the local replica's role. Called once, and again after each Suspend.
  ///   state_is_whole  whether the loaded data has every record confirmed since the machine booted
  void Begin(ShardHost& host, bool state_is_whole);

  /// Leaves the replica without a role while it reloads its data. Precondition: not leads().
  void Suspend();

  /// Creates a cluster that consists of this node and its data.
  ///   errors  kLoading, kUnavailable  Begin was not called; this node is in a cluster already
  [[nodiscard]] Result<void> Bootstrap();
  /// Creates a new cluster from this node and its data. The old one must be permanently lost.
  ///   id_margin  how many ids the sequences skip
  ///   errors     kLoading before Begin, and those of TopologyRegister::ForceNewCluster
  [[nodiscard]] Result<void> Recover(int64_t id_margin = 0);
  /// Makes this standby stop following its cluster for good: see TopologyRegister::Leave.
  void LeaveCluster(std::function<void()> kept);
  [[nodiscard]] bool has_left() const;
  /// Creates the cluster `first` of the standbys that have left. This node must be one of them.
  ///   errors  those of TopologyRegister::ForceNewCluster
  [[nodiscard]] Result<void> CreatePromoted(Topology first);

  /// Joins the cluster of the nodes at `seeds`. Later calls replace the addresses. A member asks
  /// the seeds for the topology too, in case all other nodes have changed their addresses.
  void Join(std::vector<PeerAddress> seeds);
  /// Handles a message from another node: see TopologyRegister::Receive.
  Result<void> Receive(const PeerAddress& from, std::string_view message) {
    return register_->Receive(from, message);
  }

  // Functions for this node's shard.

  /// The current or last shard of the local replica. kNoShard: it has had none.
  [[nodiscard]] ShardId shard() const { return shard_; }
  /// The epoch in which this process is the primary, or 0 if it is not the primary.
  [[nodiscard]] uint64_t led_epoch() const { return led_epoch_; }
  /// The epoch whose primary this replica follows. 0: none.
  [[nodiscard]] uint64_t followed_epoch() const { return followed_epoch_; }
  [[nodiscard]] Lease& lease() { return *lease_; }
  [[nodiscard]] const InSyncReplicas& replicas() const {
    DCHECK(leads());
    return *replicas_;
  }
  [[nodiscard]] bool RecallReads() const { return events_.recall_reads(); }
  /// Whether commands may be executed now. Reads the clock: call it before each group of commands.
  [[nodiscard]] bool Serves() const { return MayAnswer() && handover_ == Handover::kNo; }
  [[nodiscard]] bool is_handing_over() const { return handover_ != Handover::kNo; }
  /// Whether the replies to executed commands may be sent now. Reads the clock.
  [[nodiscard]] bool MayAnswer() const { return led_epoch_ != 0 && lease_->Holds(shard_); }
  /// Whether an expired lease may be renewed shortly. Meanwhile the node stays the primary, but
  /// must not execute commands or send replies.
  [[nodiscard]] bool RenewsLease() const {
    return leads() && handover_ == Handover::kNo &&
           (lease_->WasHeld(shard_, Lease::kRenewMs) || IsLeaseDelayed());
  }
  [[nodiscard]] const Liveness& liveness() const { return liveness_; }
  /// Whether a busy loop, here or on voters, explains why this primary has no lease.
  [[nodiscard]] bool IsLeaseDelayed() const;
  /// Whether a busy loop may have delayed the confirmations of replicas within `span_ms`.
  [[nodiscard]] bool WereAcksDelayed(TimeMs span_ms) const;
  /// See Lease::KnowsNewestTopology. Meaningful only on a primary.
  [[nodiscard]] bool KnowsNewestTopology() const { return lease_->KnowsNewestTopology(); }
  /// Whether this process is the primary, with or without a lease at this moment.
  [[nodiscard]] bool leads() const { return led_epoch_ != 0; }
  /// The last record that all in-sync replicas have confirmed. The reply to a synchronous write
  /// waits for it. No value: only the primary is in sync.
  [[nodiscard]] std::optional<uint64_t> CommitIndex();
  /// Records that a reply is waiting for CommitIndex to reach `sequence`.
  void Await(uint64_t sequence);
  /// Records that `node` has confirmed all records up to `sequence` in its current `incarnation`.
  void Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence);

  /// The incarnation of the local replica, which its acknowledgements report to the primary.
  [[nodiscard]] uint64_t incarnation() const { return mark_.incarnation; }
  /// Must be called before the local replica discards records that it has confirmed.
  ///   returns  true once the new incarnation is on disk. Until then, keep the records and retry
  [[nodiscard]] bool BeginNewIncarnation();

  /// Starts a handover, once an in-sync replica is reachable for all nodes. The shard stops serving
  /// until a replica has every record. If that takes too long, this node stays the primary.
  void HandOver();
  /// Whether this replica has entered an election that is still open, and has not just handed over.
  [[nodiscard]] bool IsCandidate() const;
  /// Keeps this replica out of further elections, because the server shuts down. It still follows.
  void Withdraw() { has_withdrawn_ = true; }

 private:
  ClusterMember(const Env& env, Options options, Events events);
  [[nodiscard]] Result<void> StartRegister();

  void OnMessage(const PeerAddress& from, const NodeMessage& message);
  void Take(NodeId from, const PeerAddress& address, const ShardMessage& message);
  void OnBusy(NodeId from, const ShardMessage& notice);
  void DiscountStall();
  void Send(NodeId to, const ShardMessage& message);
  void Answer(NodeId to, const PeerAddress& address, const ShardMessage& message);

  [[nodiscard]] bool ReachesPrimary(ShardId shard) const;
  void FindDetours(const Topology& newest);

  void CheckRole() const;
  void Changed();
  void Direct();
  void TakeShard(ShardId shard, bool same_incarnation);
  [[nodiscard]] ShardHost::Position PositionHere() const;
  void Rest();
  void StopLeading();
  void OnFence(NodeId from, const PeerAddress& address, const ShardEntry& asked);

  void KeepMark();
  [[nodiscard]] Topology Alone(uint64_t epoch) const;

  void Tick();
  [[nodiscard]] bool IsCalm();
  void Propose(Topology next);
  [[nodiscard]] bool ChangeReplicas(Topology& next);
  [[nodiscard]] std::vector<NodeId> FitSuccessors(const Topology& next, TopologyShard shard) const;
  [[nodiscard]] bool Leave(const Topology& next, TopologyShard& shard);
  [[nodiscard]] bool ChangeMembers(Topology& next);

  const Env env_;
  const int64_t started_us_;
  ShardHost* host_ = nullptr;  // nullptr while the replica is loading
  Options options_;
  const uint64_t boot_;  // identifies this boot of the machine and this directory
  const Events events_;
  std::unique_ptr<TopologyRegister> register_;
  LeaseVoter leases_;
  std::unique_ptr<Lease> lease_;
  std::unique_ptr<Election> election_;
  std::map<ShardId, std::unique_ptr<DetourFinder>> detours_;
  std::unique_ptr<Timer> tick_;
  std::unique_ptr<Timer> to_itself_timer_;
  std::vector<ShardMessage> to_itself_;
  Liveness liveness_{env_.clock};
  bool has_stalled_ = false;  // the loop has stalled since the last Tick
  bool tick_waits_ = false;   // the last Tick yielded to pending messages
  bool proposing_ = false;
  bool was_member_ = false;  // this node has been in the topology
  bool joins_ = false;       // Join was called
  Attendance attendance_{env_.clock};
  PlanState plan_;

  // This node's replica.
  ShardId shard_ = kNoShard;
  ReplicaMark mark_;
  uint64_t kept_incarnation_ = 0;  // the incarnation that is on disk
  uint64_t new_incarnation_ = 0;   // set while BeginNewIncarnation waits for the disk
  uint64_t led_epoch_ = 0;         // 0 unless this process is the primary
  uint64_t ended_epoch_ = 0;       // the last epoch that this process has stopped leading
  uint64_t followed_epoch_ = 0;    // 0 if this replica follows no primary
  int64_t unfit_until_us_ = 0;     // set when ShardHost::Lead fails
  bool role_is_due_ = false;       // Direct could not act, because the replica was busy
  bool has_withdrawn_ = false;
  PeerAddress followed_;
  std::unique_ptr<InSyncReplicas> replicas_;  // set while this process is the primary
  enum class Handover : uint8_t { kNo, kWaits, kProposed };
  Handover handover_ = Handover::kNo;  // the state of a handover
  bool hands_over_ = false;            // HandOver was called
  int64_t handover_until_us_ = 0;      // the handover's deadline, then the earliest retry
  SuccessorWait successor_wait_;
};

}  // namespace cloakroom
