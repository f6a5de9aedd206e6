#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/cluster/topology/change_batch.h"
#include "store/cluster/topology/heartbeats.h"
#include "store/cluster/topology/node_message.h"
#include "store/cluster/topology/proposer.h"
#include "store/cluster/topology/register_message.h"
#include "store/cluster/topology/topology.h"
#include "store/cluster/topology/topology_document.h"
#include "store/cluster/topology/voter.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/network.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// This node's instance of the replicated topology: it tracks the newest version, proposes
/// changes, and votes. It has no sockets: its owner sends and delivers the messages.
class TopologyRegister {
 public:
  struct Options {
    /// For the vote files. It must exist and be exclusive, or two processes would vote as one
    /// node.
    std::string directory;
    std::vector<PeerAddress> seeds;  // nodes to ask while this one knows no document
    TimeMs patience_ms = 10'000;     // after this time a Replace ends with kUnknown
    /// The ReplicaMark::boot of this start. If no mark has it, the files may be an older copy.
    uint64_t boot = 0;
  };
  /// Only `send` may be called from within any method of the register. The others are called from
  /// the loop or from Receive. None may destroy the register.
  struct Events {
    /// Sends a message to `to`: a listed node, a seed, or a reply address passed to Receive.
    /// Messages may be lost, delayed, duplicated or reordered.
    std::function<void(const PeerAddress& to, std::string message)> send;
    /// Called when newest() has changed.
    std::function<void()> changed;
    /// Called first with every message from this cluster. `from` is the reply address.
    std::function<void(const PeerAddress& from, const NodeMessage& message)> received{};
    /// How long the disk of this node has been hung, or 0.
    std::function<TimeMs()> disk_hung_ms = [] { return 0; };
    /// Called with each document that another node has sent. An error discards the message.
    std::function<Result<void>(NodeId from, const Topology& sent)> check_sender =
        [](NodeId /*from*/, const Topology& /*sent*/) { return Result<void>(); };
    /// The disk has failed to sync. The process must stop at once.
    std::function<void(const Error& error)> failed;
  };

  enum class Outcome : uint8_t {
    /// The document is chosen. A removed voter can be shut down, unless it is listed again.
    kOk,
    kConflict,  // another document was chosen, and this one never will be
    /// The voters timed out, this node missed the outcome, or the change went into a batch. The
    /// document may have been chosen, or may be chosen later. Check the next newest().
    kUnknown,
  };
  using Done = std::function<void(Outcome outcome)>;

  /// Loads the vote from disk, blocking. Fails as VoteFile::Open does.
  [[nodiscard]] static Result<std::unique_ptr<TopologyRegister>> Start(Clock& clock,
                                                                       Scheduler& scheduler,
                                                                       Disk& disk, Random& random,
                                                                       Options options,
                                                                       Events events);
  ~TopologyRegister();

  /// Replaces Options::seeds, and asks them for the topology at once.
  void SetSeeds(std::vector<PeerAddress> seeds);

  [[nodiscard]] NodeId node() const { return voter_.vote().node; }
  [[nodiscard]] bool has_cluster() const { return voter_.vote().cluster != kNoCluster; }
  /// The random id of this process, which changes with each start.
  [[nodiscard]] uint64_t run() const { return run_; }

  /// The newest document that this node knows to be chosen, or nullptr. It may be stale, but its
  /// version never decreases. The pointer is valid until the next call or event of the register.
  [[nodiscard]] const Topology* newest() const { return newest_ ? &newest_->topology : nullptr; }

  /// Creates a cluster with this node as its only voter. `first` must list this node. Its version,
  /// author, voters and, if unset, cluster id are filled in. `changed` follows once it is on disk.
  ///   errors  kUnavailable  this node belongs to a cluster already
  ///           kInvalid      see CheckTopology
  [[nodiscard]] Result<void> Bootstrap(Topology first);

  /// Like Bootstrap, for a node whose cluster has permanently lost its voters. The nodes of the
  /// old and the new cluster reject each other. The new version is above that of `first`.
  ///   errors  kInvalid  see CheckTopology
  [[nodiscard]] Result<void> ForceNewCluster(Topology first);

  /// Makes this standby ignore the topologies of its cluster for good. Instead, it enters the first
  /// cluster that is promoted from this one and lists it. Calls `kept` once that is on disk.
  void Leave(std::function<void()> kept);
  /// Whether Leave was called in `cluster`, possibly by an earlier process.
  [[nodiscard]] bool HasLeft(ClusterId cluster) const;

  /// Compare-and-swap: replaces `version`, as returned by newest(), with `next`, whose version,
  /// author, list and former voters are filled in. At most one change of a version succeeds.
  /// `done` is called once, from the loop, unless the register is destroyed first. A removed voter
  /// must still be among the nodes of `next`.
  ///   errors  kInvalid      see CheckTopology; kOutOfRange: it is too large. `done` is not called
  ///           kUnavailable  this node knows no document yet
  [[nodiscard]] Result<void> Replace(uint64_t version, Topology next, Done done);

  /// Finishes any unfinished proposal that the voters have, which updates newest().
  void Refresh();

  /// The newest document that this node has received, chosen or not. nullptr: none.
  [[nodiscard]] const Topology* newest_received() const;

  [[nodiscard]] Heartbeats& heartbeats() { return heartbeats_; }

  /// Whether all primaries know `version`. The others are asked, and sent newest(). It must exist.
  [[nodiscard]] bool AskIfPrimariesKnow(uint64_t version);

  /// Sends a message of another module to the node `to` at `address`.
  void Post(NodeId to, const PeerAddress& address, NodeMessageKind kind, std::string_view payload);

  /// The stored state of this node's replica of `shard`. No value: it has never had one.
  [[nodiscard]] std::optional<ReplicaMark> ReplicaOf(ShardId shard) const;
  void KeepReplica(const ReplicaMark& replica, std::function<void()> kept) {
    voter_.KeepReplica(replica, std::move(kept));
  }

  /// Handles a message from another node. `from` is the reply address.
  ///   errors  kDamaged      it is malformed
  ///           kUnavailable  a newer build has sent what this one cannot read
  ///           kRefused      it is of another cluster, or for another node
  Result<void> Receive(const PeerAddress& from, std::string_view message);

 private:
  struct Change {
    TopologyDocumentPtr document;  // nullptr: its base version was already stale
    int64_t deadline_us = 0;
    Done done;
    bool proposed = false;  // if so, it may be chosen without this node's knowledge
    bool chosen = false;
    bool submitted = false;  // the change was sent to the leader, whose batch may include it
  };

  TopologyRegister(Clock& clock, Scheduler& scheduler, Random& random, Options options,
                   Events events, std::unique_ptr<VoteFile> file);

  void Send(NodeId to, const PeerAddress& address, const RegisterMessage& message);
  [[nodiscard]] bool BridgesPromotion(const PeerAddress& from, const NodeMessage& frame);
  void Handle(NodeId from, const PeerAddress& address, const RegisterMessage& message);
  void OnPrepare(NodeId from, const PeerAddress& address, const RegisterMessage& message);
  void OnAccept(NodeId from, const PeerAddress& address, const RegisterMessage& message);
  void OnNews(NodeId from, const PeerAddress& address, const RegisterMessage& message);
  void OnSubmit(NodeId from, const PeerAddress& address, const Topology& change);
  void SendNewest(NodeId to, const PeerAddress& address);
  [[nodiscard]] RegisterMessage News() const;
  void TellAddresses(NodeId to, const PeerAddress& address);
  [[nodiscard]] Result<void> OnAddresses(std::string_view payload);
  [[nodiscard]] bool HasNewerVote() const;
  void Learn(NodeId from, Ballot ballot, const TopologyDocumentPtr& document);
  void Announce(Ballot ballot, const TopologyDocumentPtr& document);
  void Chosen(Ballot ballot, const TopologyDocumentPtr& document);

  [[nodiscard]] Result<void> Write(Topology first, uint64_t version);

  [[nodiscard]] bool Submit(const TopologyDocumentPtr& document);
  void Enqueue(Change change);
  void Loop();
  void EndChanges();
  void Advance();
  [[nodiscard]] TimeMs DiskDelayMs() const;
  [[nodiscard]] TimeMs RivalLeftMs() const;
  void AskForNews();
  void SendHeartbeats(const Topology& topology);

  Clock& clock_;
  Random& random_;
  Options options_;
  const Events events_;
  const uint64_t run_;
  Voter voter_;
  Proposer proposer_;
  ChangeBatch batch_;
  Heartbeats heartbeats_;

  TopologyDocumentPtr newest_;
  Ballot newest_ballot_;        // the ballot in which `newest_` was chosen
  NodeId leader_ = kNoNode;     // the node that announced `newest_`
  int64_t learned_us_ = 0;      // when it did
  bool awaits_leader_ = false;  // this node leaves its submitted changes to the leader
  NodeId last_acceptor_ = kNoNode;
  std::optional<int64_t> rival_us_;  // when another proposer got a promise here
  std::vector<Change> changes_;
  bool asked_all_ = false;               // the first News has gone to all nodes
  size_t asked_ = 0;                     // the round-robin cursor for News
  bool upkeep_due_ = false;              // see Advance
  bool refreshes_ = false;               // Refresh was called during the current attempt
  NodeAddresses addresses_;              // the sender address of each node's last message
  std::map<NodeId, uint64_t> versions_;  // the version in each node's last News message
  int64_t asks_primaries_us_ = 0;        // the earliest time to ask the primaries again
  std::vector<RegisterMessage> to_itself_;

  std::unique_ptr<Timer> loop_;  // runs Loop soon
  std::unique_ptr<Timer> news_;  // asks for news
  std::unique_ptr<Timer> leader_timeout_;
  std::unique_ptr<Timer> rival_timeout_;
  std::unique_ptr<Timer> upkeep_;  // sets upkeep_due_
};

}  // namespace cloakroom
