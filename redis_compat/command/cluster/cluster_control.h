#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/job_table.h"
#include "redis_compat/command/warning_kind.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// The last byte that a primary sends on a channel when it steps down or stops. It has executed
/// exactly the requests that it has answered. No reply begins with this byte.
inline constexpr char kFarewell = '\x04';
/// Like kFarewell, but the primary keeps its role, and its store time follows as a u64. The first
/// unanswered request is a revocation that may be stale. The forwarding node confirms it by
/// resending it on a channel whose greeting carries this time.
inline constexpr char kConfirm = '\x07';

/// A warning about the cluster, as one node sees it.
struct ClusterWarning {
  WarningKind kind;
  std::string text;  // the problem in one sentence, and then the cause or the remedy
};

struct ClusterHealth;
class BindingAgreement;
class CrossShardLogins;
class RemoteSubscribers;
class SharedScripts;
class UserChecks;

struct SettingChange {
  std::string name;
  std::optional<std::string> from;  // no value: the cluster has no such setting
  std::string to;
};

enum class PromotionMode : uint8_t {
  kCheck,      // only reports what would be lost
  kRehearsal,  // the old cluster may keep running, and is not superseded
  kOldRegionStopped,
};

/// Administrative operations on the cluster. Each returns a job or an error without blocking.
class ClusterRequests {
 public:
  virtual ~ClusterRequests() = default;

  /// Creates a cluster that consists of this node.
  [[nodiscard]] virtual Result<JobId> Create() = 0;
  /// Joins this node, which must be empty, to a cluster. `member` is a member's peer address.
  [[nodiscard]] virtual Result<JobId> Join(const PeerAddress& member) = 0;
  /// Removes a node. If it is alive, its roles move to other nodes first.
  [[nodiscard]] virtual Result<JobId> Remove(NodeId node) = 0;
  /// Hands the primary's role to `node`, or to any in-sync replica if it is kNoNode.
  [[nodiscard]] virtual Result<JobId> Failover(NodeId node) = 0;
  /// Changes a shard's weight in the slot distribution: see TopologyShard::weight.
  [[nodiscard]] virtual Result<JobId> Reweigh(ShardId shard, Weight weight) = 0;
  /// Reserves a shard for friendships, or undoes that: see TopologyShard::dedicated.
  [[nodiscard]] virtual Result<JobId> Dedicate(ShardId shard, bool dedicated) = 0;
  /// Changes a setting of the whole cluster: see ShardRules, and kMovesSetting.
  [[nodiscard]] virtual Result<JobId> Set(std::string_view name, std::string_view value) = 0;
  /// Changes a setting that clients can observe on every node. The job ends when all reachable
  /// nodes have it. No quorum is needed if the setting already has this value.
  [[nodiscard]] virtual Result<JobId> SetEverywhere(std::string_view name,
                                                    std::string_view value) = 0;
  /// Compare-and-swap of several settings. The job fails with kVersionConflict, and changes
  /// nothing, if any of them was changed concurrently.
  [[nodiscard]] virtual Result<JobId> Exchange(std::vector<SettingChange> changes) = 0;
  /// Removes a permanently lost shard. Its slots move to other shards without their data.
  [[nodiscard]] virtual Result<JobId> Abandon(ShardId shard) = 0;
  /// Creates a new cluster from this node and its data, after the old one is permanently lost.
  ///   errors  kUnavailable  the old cluster can still operate, or this node's data is incomplete
  [[nodiscard]] virtual Result<JobId> Recover() = 0;
  /// Turns the standbys into a new cluster, or only checks that if the old region is not known to
  /// be stopped. The job fails while an old primary is reachable, or a slot has no complete copy.
  /// Its result says which writes may be lost.
  [[nodiscard]] virtual Result<JobId> Promote(PromotionMode mode) = 0;
  /// Lets a superseded cluster serve again, and ignore that promotion for good.
  [[nodiscard]] virtual Result<JobId> RejectPromotion() = 0;
};

/// The cluster as commands see it. It exists only if cluster-enabled is set.
class ClusterControl {
 public:
  virtual ~ClusterControl() = default;

  /// The id of this node. It lasts as long as the node's data directory.
  [[nodiscard]] virtual NodeId self() const = 0;
  /// The newest topology that this node knows. nullptr: the node belongs to no cluster yet.
  [[nodiscard]] virtual const Topology* topology() const = 0;
  /// Whether this node will receive a topology, because it belongs to a cluster or is joining one.
  [[nodiscard]] virtual bool expects_topology() const { return false; }
  /// Whether this node is a primary with a valid lease, and so may execute data commands.
  [[nodiscard]] virtual bool serves() const = 0;
  /// For a primary: see Lease::KnowsNewestTopology. Wait for await::Event::kNodeAnswered.
  [[nodiscard]] virtual bool knows_newest_topology() const { return true; }
  /// Whether scripts must wait, because a slow one would stall a failover. That is so while this
  /// primary hands over, while this replica is asked to take over, and until its replicas follow it
  /// after it has taken over.
  [[nodiscard]] virtual bool DelaysScripts() const { return false; }
  /// See SlotMoves::takes_over.
  [[nodiscard]] virtual bool takes_over_slots() const { return false; }
  /// See SlotImports::IsAboutToOwn.
  [[nodiscard]] virtual bool IsAboutToOwn(uint32_t /*slot*/) const { return false; }
  /// Whether this node's data was recently up to date, as far as it knows.
  [[nodiscard]] virtual bool has_fresh_copy() const = 0;
  /// The cluster that has superseded this one, or kNoCluster.
  [[nodiscard]] virtual ClusterId successor() const { return kNoCluster; }
  /// Whether clients may read keys here: see ClusterReplica::IsCaughtUp.
  [[nodiscard]] virtual bool is_caught_up() const { return has_fresh_copy(); }
  /// Whether this replica may lack slots that its topology gives it, because one of the two lags.
  [[nodiscard]] virtual bool MayLackOwnSlots() const { return false; }
  /// See ReadLease::Holds.
  [[nodiscard]] virtual bool HoldsReadLease() const { return false; }
  /// The slots that are blocked while they are handed over to another shard. nullptr: none.
  [[nodiscard]] virtual const SlotSet* held_slots() const { return nullptr; }
  /// Relays a message to the subscribers that replication does not reach: see EventRelay::Publish.
  virtual void Publish(std::string_view /*channel*/, std::string_view /*payload*/, bool /*sharded*/,
                       bool /*by_all_shards*/) {}
  /// The subscribers at other nodes. nullptr: this node knows only its own.
  [[nodiscard]] virtual RemoteSubscribers* subscribers() { return nullptr; }
  /// The remaining slot migration work of the whole cluster.
  struct Moves {
    uint32_t slots = 0;
    uint64_t bytes = 0;  // an estimate
    uint64_t bytes_per_second = 0;
    uint64_t seconds = 0;      // until the slowest shard is done; 0: not known
    std::set<ShardId> full{};  // shards without the memory for more slots
  };
  [[nodiscard]] virtual Moves moves() const { return {}; }
  /// Logs in anonymous sessions across shards. nullptr: this node has seen only one shard.
  [[nodiscard]] virtual CrossShardLogins* logins() { return nullptr; }
  /// Asks other shards about the user of a login. nullptr: there is only one shard.
  [[nodiscard]] virtual UserChecks* user_checks() { return nullptr; }
  /// Binds namespaces to databases in all shards. nullptr: there is only one shard.
  [[nodiscard]] virtual BindingAgreement* bindings() { return nullptr; }
  /// The scripts of all nodes. nullptr: this node knows only its own.
  [[nodiscard]] virtual SharedScripts* scripts() { return nullptr; }
  /// Records the bytes of the forwarded request that is being executed. Empty: none.
  virtual void SetRunningRequest(std::string_view /*request*/) {}
  /// Whether a request with these bytes has recently stalled a primary's event loop.
  [[nodiscard]] virtual bool HasStalledPrimary(std::string_view /*request*/) const { return false; }
  /// Whether `node` reports that its event loop is busy.
  [[nodiscard]] virtual bool IsBusy(NodeId /*node*/) const { return false; }
  /// Whether a node has reported that its disk is full or failing.
  [[nodiscard]] virtual bool HasFullDisk(NodeId /*node*/) const { return false; }
  /// See ClusterMember::WereAcksDelayed.
  [[nodiscard]] virtual bool WereAcksDelayed(TimeMs /*span_ms*/) const { return false; }

  /// Records that a server outside the cluster has asked to replicate this node.
  virtual void OnOutsideReplica() {}

  /// What this node last received from another node.
  struct Contact {
    TimeMs since_contact_ms = -1;  // time since the last contact; -1: never
    uint64_t newest = 0;           // the newest record that it has reported; 0: unknown
    uint64_t epoch = 0;            // the epoch of `newest`; only for the local node
  };
  [[nodiscard]] virtual Contact LastContact(NodeId node) const = 0;

  /// Whether this node is ready for clients, and how degraded the cluster is.
  [[nodiscard]] virtual ClusterHealth Health() = 0;

  /// A connection to another node.
  struct Link {
    NodeId node = kNoNode;
    bool incoming = false;    // the other node has connected
    TimeMs created_ms = 0;    // unix time
    size_t queued_bytes = 0;  // not sent yet
  };
  virtual void ForEachLink(FunctionRef<void(const Link& link)> visit) const = 0;
  /// Warnings for operators that cannot be derived from the topology and LastContact.
  [[nodiscard]] virtual std::vector<ClusterWarning> Warnings() const = 0;
  [[nodiscard]] virtual ClusterRequests& requests() = 0;
};

}  // namespace cloakroom
