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
#include "store/cluster/failover/lease.h"
#include "store/cluster/failover/lease_voter.h"
#include "store/cluster/failover/liveness.h"
#include "store/cluster/failover/replicas_in_step.h"
#include "store/cluster/failover/shard_host.h"
#include "store/cluster/failover/shard_message.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/topology/topology_register.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// This node's part in a cluster: it votes, replaces primaries that are gone, and tells its own
/// replica of the shard whether to lead or to follow. It has no sockets. The owner carries the
/// messages.
class ClusterMember {
 public:
  struct Options {
    std::string directory;  // see TopologyRegister::Options
    TopologyNode self{};    // how others reach this node; id and build are set here
    /// The settings with which Bootstrap founds a cluster.
    std::map<std::string, std::string> settings{};
    /// Is another number after the directory was copied, or put back from a copy.
    uint64_t directory_stamp = 0;
  };
  struct Events {
    std::function<void(const PeerAddress& to, std::string message)> send;
    /// The topology is another one.
    std::function<void()> changed;
    /// The primary of `shard` cannot be reached from here, but from the node at `via`. Called again
    /// and again.
    std::function<void(ShardId shard, const PeerAddress& via)> detour =
        [](ShardId /*shard*/, const PeerAddress& /*via*/) {};
    /// The primary of `shard` is heard here. Called again and again.
    std::function<void(ShardId shard)> direct = [](ShardId /*shard*/) {};
    /// Whether clients of this node have sent requests to `shard` since the last call.
    std::function<bool(ShardId shard)> was_used = [](ShardId /*shard*/) { return false; };
    /// Another node has sent a message that is not for this object.
    std::function<void(const PeerAddress& from, const NodeMessage& message)> received =
        [](const PeerAddress& /*from*/, const NodeMessage& /*message*/) {};
    /// A lease request was answered, or a node has told its topology version. On a primary that
    /// happens in each round of the lease.
    std::function<void()> answered = [] {};
    /// A busy node has named the request that it executes: see ShardMessage.
    std::function<void(uint64_t fingerprint)> busy_with = [](uint64_t /*fingerprint*/) {};
    /// Changes `next`, a copy of the newest topology, as people have asked for. Called again and
    /// again, until it returns that nothing is to change.
    std::function<bool(Topology& next)> change = [](Topology& /*next*/) { return false; };
    /// This primary is about to hand over. Called again and again, until it returns that nothing
    /// is under way which only this node could finish.
    std::function<bool()> wind_down = [] { return true; };
    /// Asks the replicas to release their read leases. Returns whether none holds one.
    std::function<bool()> recall_reads = [] { return true; };
    /// Whether this primary may hand its role to the replica on `node`.
    std::function<bool(NodeId node)> may_take_over = [](NodeId /*node*/) { return true; };
    /// How long the disk of `node` has been hung, or 0.
    std::function<TimeMs(NodeId node)> disk_hung_ms = [](NodeId /*node*/) { return 0; };
    /// Whether another process may be this node. This one then changes nothing.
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

  /// Starts with what the last process has left on the disk. The node votes from now on, while its
  /// replica of the shard may still be loading. Blocks.
  ///   errors  those of TopologyRegister::Start
  [[nodiscard]] static Result<std::unique_ptr<ClusterMember>> Start(const Env& env, Options options,
                                                                    Events events);
  ~ClusterMember();

  [[nodiscard]] NodeId node() const { return register_->node(); }
  [[nodiscard]] uint64_t run() const { return register_->run(); }
  /// Whether this node belongs to a cluster, or has belonged to one.
  [[nodiscard]] bool has_cluster() const { return register_->has_cluster(); }
  /// See TopologyRegister::newest.
  [[nodiscard]] const Topology* topology() const { return register_->newest(); }
  /// See TopologyRegister::newest_heard.
  [[nodiscard]] const Topology* newest_heard() const { return register_->newest_heard(); }
  /// See TopologyRegister::AskIfPrimariesKnow.
  [[nodiscard]] bool AskIfPrimariesKnow(uint64_t version) {
    return register_->AskIfPrimariesKnow(version);
  }
  /// For how long nothing was heard of a node, here or by the reports of the voters. No value: it
  /// was never heard.
  [[nodiscard]] std::optional<TimeMs> SilentMs(NodeId node) const;
  /// The silence by which nodes are placed: see Attendance::SilentMs. That of this node is 0.
  [[nodiscard]] std::optional<TimeMs> AbsentMs(NodeId node) const;

  /// Has Events::change called soon.
  void Consider() { tick_->Start(0); }
  /// Sends a message to another node. It may be lost.
  void Post(NodeId to, NodeMessageKind kind, std::string_view payload);
  [[nodiscard]] bool is_delayed() const { return options_.self.delayed; }
  /// Changes how others reach this node. The other nodes are told.
  void SetSelf(const TopologyNode& self) { options_.self = self; }

  /// Directs this node's replica of the shard from now on.
  ///   state_is_whole  whether the loaded state has every record that the replica has confirmed
  ///                   since the machine was started
  void Begin(ShardHost& host, bool state_is_whole);

  /// The replica loads its state again, and has no role until Begin is called again.
  void Suspend();

  /// Founds a cluster with this node as its only one, and the state that it has.
  ///   precondition  Begin was called
  ///   errors        kUnavailable  this node belongs to a cluster already
  [[nodiscard]] Result<void> Bootstrap();
  /// Founds another cluster with this node and its data, because the old one is lost for good. The
  /// caller has made sure of that.
  ///   id_margin     how many ids the sequences skip
  ///   precondition  Begin was called
  ///   errors        see TopologyRegister::ForceNewCluster
  [[nodiscard]] Result<void> Recover(int64_t id_margin = 0);
  /// Joins the cluster of the nodes at `seeds`. Later calls replace the addresses. A node that
  /// belongs to a cluster asks them for news, in case all others have moved.
  void Join(std::vector<PeerAddress> seeds);
  /// Takes a message. `from` is where an answer can be sent.
  ///   errors  see TopologyRegister::Receive
  Result<void> Receive(const PeerAddress& from, std::string_view message) {
    return register_->Receive(from, message);
  }

  // The shard.

  /// The shard whose replica this node has, or had last. kNoShard: it has had none.
  [[nodiscard]] ShardId shard() const { return shard_; }
  /// The epoch in which this process is the primary. 0: it is not.
  [[nodiscard]] uint64_t led_epoch() const { return led_epoch_; }
  /// The epoch whose primary this replica follows. 0: none.
  [[nodiscard]] uint64_t followed_epoch() const { return followed_epoch_; }
  [[nodiscard]] Lease& lease() { return *lease_; }
  [[nodiscard]] const ReplicasInStep& replicas() const {
    DCHECK(leads());
    return *replicas_;
  }
  /// See Events::recall_reads.
  [[nodiscard]] bool RecallReads() const { return events_.recall_reads(); }
  /// Whether this process may execute commands on the shard's data now. Reads the clock: ask before
  /// each group of commands.
  [[nodiscard]] bool Serves() const { return MayAnswer() && leaving_ == Leaving::kNo; }
  /// Whether the answers to commands that were executed may leave now. Reads the clock.
  [[nodiscard]] bool MayAnswer() const { return led_epoch_ != 0 && lease_->Holds(shard_); }
  /// Whether the voters may renew an expired lease in a moment. Until then nothing may be executed
  /// or answered, but the role stays.
  [[nodiscard]] bool RenewsLease() const {
    return leads() && leaving_ == Leaving::kNo &&
           (lease_->WasHeld(shard_, Lease::kRenewMs) || IsLeaseDelayed());
  }
  [[nodiscard]] const Liveness& liveness() const { return liveness_; }
  /// Whether a busy loop, here or on voters, explains why this primary has no lease.
  [[nodiscard]] bool IsLeaseDelayed() const;
  /// Whether a busy loop may have delayed the confirmations of replicas within `span_ms`.
  [[nodiscard]] bool WereAcksDelayed(TimeMs span_ms) const;
  /// See Lease::KnowsNewestTopology. Only a primary can tell.
  [[nodiscard]] bool KnowsNewestTopology() const { return lease_->KnowsNewestTopology(); }
  /// Whether this process is the primary, with or without a lease at this moment.
  [[nodiscard]] bool leads() const { return led_epoch_ != 0; }
  /// Up to which record all replicas in step have confirmed everything. An answer that promises a
  /// second replica waits for it. No value: there is no such replica besides the primary.
  [[nodiscard]] std::optional<uint64_t> CommitIndex();
  /// An answer waits until record `sequence` is promised.
  void Await(uint64_t sequence);
  /// A replica has confirmed all records up to `sequence`, in its present `incarnation`.
  void Confirmed(NodeId node, uint64_t incarnation, uint64_t sequence);

  /// The incarnation of this node's replica. Acknowledgements tell it to the primary.
  [[nodiscard]] uint64_t incarnation() const { return mark_.incarnation; }
  /// Called before this replica gives up records that it has confirmed.
  ///   returns  whether the new incarnation is on disk, and the records may go. If not, call again
  [[nodiscard]] bool BeginNewIncarnation();

  /// Hands the primary's role to any replica in step, because this node cannot go on. Until a
  /// replica has every record, the shard does not serve. If that takes too long, it goes on here.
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

  [[nodiscard]] bool HearsPrimary(ShardId shard) const;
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
  [[nodiscard]] std::vector<NodeId> FitHeirs(const Topology& next, TopologyShard shard) const;
  [[nodiscard]] bool Leave(const Topology& next, TopologyShard& shard);
  [[nodiscard]] bool ChangeMembers(Topology& next);

  const Env env_;
  const int64_t started_us_;
  ShardHost* host_ = nullptr;  // nullptr: the replica is loading
  Options options_;
  const uint64_t boot_;  // names this start of the machine, and this very directory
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
  bool has_stalled_ = false;  // since the last Tick
  bool tick_waits_ = false;   // the last Tick has waited for what had been received
  bool proposing_ = false;
  bool was_member_ = false;  // this node has been in the topology
  bool joins_ = false;       // it shall be
  Attendance attendance_{env_.clock};
  PlanState plan_;

  // This node's replica.
  ShardId shard_ = kNoShard;
  ReplicaMark mark_;
  uint64_t kept_incarnation_ = 0;  // the incarnation that is on disk
  uint64_t new_incarnation_ = 0;   // drawn by BeginNewIncarnation, which has not succeeded yet
  uint64_t led_epoch_ = 0;         // 0: this process does not lead
  uint64_t ended_epoch_ = 0;       // in which this process has stopped leading for good
  uint64_t followed_epoch_ = 0;    // 0: this replica follows nobody
  int64_t unfit_until_us_ = 0;     // this replica could not lead a moment ago
  bool role_is_due_ = false;       // Direct could not act, because the replica was busy
  bool has_withdrawn_ = false;
  PeerAddress followed_;
  std::unique_ptr<ReplicasInStep> replicas_;  // while this process leads
  enum class Leaving : uint8_t { kNo, kWaits, kProposed };
  Leaving leaving_ = Leaving::kNo;  // handing over
  bool hands_over_ = false;         // HandOver was called
  int64_t leaving_until_us_ = 0;    // when it gives up; then, when it may try again
};

}  // namespace cloakroom
