#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/job_table.h"
#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/cluster/topology/topology.h"
#include "store/env/network.h"

namespace cloakroom {

/// The last byte that a primary sends on a channel when it ceases to be the primary, or stops. It
/// has executed the requests that it has answered, and executes no others. No reply begins with
/// this byte.
inline constexpr char kFarewell = '\x04';
/// As kFarewell, but from a primary that stays, and followed by its store time as a u64. The next
/// request is a revocation that may be late. The sender confirms it by sending it again on a
/// channel whose greeting has this time.
inline constexpr char kConfirm = '\x07';

struct ClusterHealth;
class CrossShardLogins;
class SharedScripts;
class UserChecks;

struct SettingChange {
  std::string name;
  std::optional<std::string> from;  // no value: the cluster has no such setting
  std::string to;
};

/// What people ask of the cluster. Each request returns a job of the JobTable at once, or an error
/// that names what is wrong.
class ClusterRequests {
 public:
  virtual ~ClusterRequests() = default;

  /// Founds a cluster with this node as its only one.
  [[nodiscard]] virtual Result<JobId> Create() = 0;
  /// Has this node, which must be empty, join the cluster of the node that other nodes reach at
  /// `member`.
  [[nodiscard]] virtual Result<JobId> Join(const PeerAddress& member) = 0;
  /// Removes a node. If it is alive, its tasks go to other nodes first.
  [[nodiscard]] virtual Result<JobId> Remove(NodeId node) = 0;
  /// Hands the primary's role to `node`, or to any copy in step if it is kNoNode.
  [[nodiscard]] virtual Result<JobId> Failover(NodeId node) = 0;
  /// Gives a shard another weight in the distribution of slots: see TopologyShard::weight.
  [[nodiscard]] virtual Result<JobId> Reweigh(ShardId shard, Weight weight) = 0;
  /// Gives a shard to friendships alone, or undoes that: see TopologyShard::dedicated.
  [[nodiscard]] virtual Result<JobId> Dedicate(ShardId shard, bool dedicated) = 0;
  /// Changes a setting of the whole cluster: see ShardRules, and kMovesSetting.
  [[nodiscard]] virtual Result<JobId> Set(std::string_view name, std::string_view value) = 0;
  /// Changes a setting that clients notice at each node. The job ends when all nodes that can be
  /// heard have it. It needs no quorum if the setting has this value already.
  [[nodiscard]] virtual Result<JobId> SetEverywhere(std::string_view name,
                                                    std::string_view value) = 0;
  /// Changes all of these settings at once, or none. The job fails with kVersionConflict if
  /// somebody else has changed one of them.
  [[nodiscard]] virtual Result<JobId> Exchange(std::vector<SettingChange> changes) = 0;
  /// Removes a shard whose nodes are gone for good. Its slots go to others, without their data.
  [[nodiscard]] virtual Result<JobId> Abandon(ShardId shard) = 0;
  /// Founds a new cluster with this node and its data, because the old one is lost for good.
  ///   errors  kUnavailable  the old one can go on, or this copy is not whole
  [[nodiscard]] virtual Result<JobId> Recover() = 0;
};

/// What commands may know of the cluster, and ask of it. A server without cluster-enabled has none.
class ClusterControl {
 public:
  virtual ~ClusterControl() = default;

  /// The id of this node. It lasts as long as the node's data directory.
  [[nodiscard]] virtual NodeId self() const = 0;
  /// The newest topology that this node has heard of. nullptr: the node belongs to no cluster yet.
  [[nodiscard]] virtual const Topology* topology() const = 0;
  /// Whether other nodes are to tell this one the topology: it belongs to a cluster, or joins one.
  [[nodiscard]] virtual bool expects_topology() const { return false; }
  /// Whether this node may execute commands on the data now: it is the primary, by a valid lease.
  [[nodiscard]] virtual bool serves() const = 0;
  /// For a primary: see Lease::KnowsNewestTopology. Wait for await::Event::kNodeAnswered.
  [[nodiscard]] virtual bool knows_newest_topology() const { return true; }
  /// See SlotMoves::takes_over.
  [[nodiscard]] virtual bool takes_over_slots() const { return false; }
  /// See SlotImports::IsAboutToOwn.
  [[nodiscard]] virtual bool IsAboutToOwn(uint32_t /*slot*/) const { return false; }
  /// Whether this node's copy is that of a moment ago, so that clients may read it here.
  [[nodiscard]] virtual bool has_fresh_copy() const = 0;
  /// See ReadLease::Holds.
  [[nodiscard]] virtual bool HoldsReadLease() const { return false; }
  /// The slots that are on their way to another shard, so that nobody may use them now. nullptr:
  /// there are none.
  [[nodiscard]] virtual const SlotSet* held_slots() const { return nullptr; }
  /// Relays a message to the subscribers that replication does not reach: see EventRelay::Publish.
  virtual void Publish(std::string_view /*channel*/, std::string_view /*payload*/, bool /*sharded*/,
                       bool /*by_all_shards*/) {}
  /// What is to move to other shards, in the whole cluster.
  struct Moves {
    uint32_t slots = 0;
    uint64_t bytes = 0;  // an estimate
    uint64_t bytes_per_second = 0;
    uint64_t seconds = 0;      // until the slowest shard is done; 0: not known
    std::set<ShardId> full{};  // the shards that have no room for more
  };
  [[nodiscard]] virtual Moves moves() const { return {}; }
  /// Logs visitors in whose users belong to other shards. nullptr: there has been only one.
  [[nodiscard]] virtual CrossShardLogins* logins() { return nullptr; }
  /// Asks other shards about the user of a login. nullptr: there is only one shard.
  [[nodiscard]] virtual UserChecks* user_checks() { return nullptr; }
  /// The scripts of all nodes. nullptr: this node knows only its own.
  [[nodiscard]] virtual SharedScripts* scripts() { return nullptr; }
  /// Names the forwarded request that is being executed, by its bytes. Empty: none.
  virtual void SetRunningRequest(std::string_view /*request*/) {}
  /// Whether a request with these bytes has recently kept the loop of a primary busy.
  [[nodiscard]] virtual bool HasStalledPrimary(std::string_view /*request*/) const { return false; }
  /// Whether `node` reports that its loop is busy.
  [[nodiscard]] virtual bool IsBusy(NodeId /*node*/) const { return false; }
  /// See ClusterMember::WereAcksDelayed.
  [[nodiscard]] virtual bool WereAcksDelayed(TimeMs /*span_ms*/) const { return false; }

  /// What this node has heard of another one.
  struct Heard {
    TimeMs silent_ms = -1;  // since its last message; -1: there was none
    uint64_t newest = 0;    // the newest record that it has told of; 0: not known
    uint64_t epoch = 0;     // of that record, if the node is this one
  };
  [[nodiscard]] virtual Heard HeardOf(NodeId node) const = 0;

  /// Whether this node is of use to clients now, and what the cluster lacks.
  [[nodiscard]] virtual ClusterHealth Health() = 0;

  /// A connection to another node.
  struct Link {
    NodeId node = kNoNode;
    bool incoming = false;    // the other node has connected
    TimeMs created_ms = 0;    // unix time
    size_t queued_bytes = 0;  // not sent yet
  };
  virtual void ForEachLink(FunctionRef<void(const Link& link)> visit) const = 0;
  /// Warnings for people that do not follow from the topology and HeardOf alone.
  [[nodiscard]] virtual std::vector<std::string> Warnings() const = 0;
  [[nodiscard]] virtual ClusterRequests& requests() = 0;
};

}  // namespace cloakroom
