#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/base/slot_set.h"
#include "store/cluster/ring/shard_list.h"
#include "store/env/network.h"

namespace cloakroom {

/// Identifies a node. It is chosen at random on an empty disk, and lasts as long as the disk.
using NodeId = uint64_t;
inline constexpr NodeId kNoNode = 0;

/// Identifies a cluster. The first node chooses it at random.
using ClusterId = uint64_t;
inline constexpr ClusterId kNoCluster = 0;

/// Shards have disjoint ranges of epochs, so a record's epoch identifies its shard.
[[nodiscard]] constexpr uint64_t FirstEpochOf(ShardId shard) { return uint64_t{shard} << 32 | 1; }
[[nodiscard]] constexpr ShardId ShardOfEpoch(uint64_t epoch) {
  return static_cast<ShardId>(epoch >> 32);
}
/// An epoch as shown to operators: how many primaries its shard has had.
[[nodiscard]] constexpr uint32_t EpochNumber(uint64_t epoch) {
  return static_cast<uint32_t>(epoch);
}

// The `later` fields hold bytes that a newer build has appended. This build preserves them unread.

struct TopologyNode {
  NodeId id = kNoNode;
  std::string host;
  uint16_t port = 0;                 // the port for ordinary clients
  uint16_t link_port = 0;            // the port for other nodes
  uint16_t cluster_client_port = 0;  // the port for cluster-aware clients, or 0
  bool witness = false;              // the node votes, but stores no data
  bool leaves = false;               // the node is removed once its replica and vote have moved
  bool delayed = false;              // never in sync: a delayed replica, or a standby
  uint32_t build = 0;                // see features.h
  uint32_t memory_mib = 0;           // the node's memory for data, or 0 if unknown
  ShardId shard = kNoShard;          // the shard that it is assigned to; kNoShard: any
  std::string zone{};                // machines that may fail together; empty: not known
  std::string link_host{};           // where other nodes reach it; empty: at `host`
  bool no_failover = false;          // the node is promoted only if no other replica can be
  uint16_t clear_client_port = 0;    // overrides `cluster_client_port` without TLS
  uint16_t tls_client_port = 0;      // overrides it with TLS; 0 in either: no override
  bool reads = false;                // the node asks for read leases while it is a replica
  bool standby = false;              // the node is in another region, and neither votes nor leads
  std::string later{};
  friend bool operator==(const TopologyNode&, const TopologyNode&) = default;

  /// The port to which a client is redirected.
  [[nodiscard]] uint16_t ClientPort(bool has_tls) const {
    const uint16_t own = has_tls ? tls_client_port : clear_client_port;
    return own != 0 ? own : cluster_client_port;
  }
  /// Where other nodes reach this one.
  [[nodiscard]] PeerAddress link_address() const {
    return {link_host.empty() ? host : link_host, link_port};
  }
};

/// One replica of a shard. The primary counts as a replica.
struct ShardReplica {
  NodeId node = kNoNode;
  /// Random, and changed whenever the replica may have lost confirmed records. 0: unknown.
  uint64_t incarnation = 0;
  /// Whether the replica has every acknowledged synchronous write.
  bool in_sync = false;
  /// The shard's newest record when this replica left the in-sync set. 0: it has not left.
  uint64_t out_epoch = 0;
  uint64_t out_sequence = 0;

  /// Whether this in-sync replica may lack confirmed logouts. That is so if it was appointed while
  /// out of sync, in epoch `out_epoch`, and its newest record is from before that.
  [[nodiscard]] bool LacksLogouts(uint64_t newest_epoch) const {
    return in_sync && out_epoch > newest_epoch;
  }
  std::string later{};
  friend bool operator==(const ShardReplica&, const ShardReplica&) = default;
};

/// The slots from `first` to `last`, both included.
struct SlotSpan {
  uint16_t first = 0;
  uint16_t last = 0;
  friend bool operator==(const SlotSpan&, const SlotSpan&) = default;
};

/// Slots that a shard is migrating to another. It owns them until all their data has arrived.
struct SlotTransfer {
  ShardId to = kNoShard;          // kNoShard: nothing moves
  uint64_t number = 0;            // counts the transfers of the shard
  std::vector<SlotSpan> slots{};  // ascending
  friend bool operator==(const SlotTransfer&, const SlotTransfer&) = default;
};

struct TopologyShard {
  ShardId id = kNoShard;
  uint64_t epoch = 1;        // rises with each failover
  NodeId primary = kNoNode;  // kNoNode: the next one is not appointed yet
  uint64_t run = 0;          // the random id of the process that may serve as primary
  NodeId wanted = kNoNode;   // the requested successor of the primary, if any
  std::vector<ShardReplica> replicas{};
  Weight weight = kWeightOne;  // scales its memory-based share; 0: it gets no slots
  bool leaves = false;         // the shard is removed once its slots have moved
  bool dedicated = false;      // the shard gets only friend slots
  SlotTransfer transfer{};
  std::string later{};
  friend bool operator==(const TopologyShard&, const TopologyShard&) = default;
};

/// The slots from `first` to `last`, both included, belong to `shard`.
struct SlotRange {
  uint16_t first = 0;
  uint16_t last = 0;
  ShardId shard = kNoShard;
  friend bool operator==(const SlotRange&, const SlotRange&) = default;
};

/// The nodes, voters, shards, slot owners and settings of a cluster. The voters store this
/// document and replace it as a whole. Each replacement increments the version.
struct Topology {
  ClusterId cluster = kNoCluster;
  uint64_t version = 0;
  uint64_t author = 0;  // random, so that the proposer recognises its own version
  uint64_t list = 0;    // the version that last changed the voters
  std::vector<NodeId> voters{};
  std::vector<NodeId> voters_before{};  // the voters of the previous version
  std::vector<TopologyNode> nodes{};
  std::vector<TopologyShard> shards{};
  std::vector<SlotRange> slots{};  // the key slots; those in no range have no owner
  /// Empty until a shard is dedicated. Until then, each friend slot goes with its key slot.
  std::vector<SlotRange> friend_slots{};
  std::map<std::string, std::string> settings{};
  std::string later{};
  friend bool operator==(const Topology&, const Topology&) = default;

  /// Find and FindShard return nullptr for an unknown id.
  [[nodiscard]] const TopologyNode* Find(NodeId id) const;
  [[nodiscard]] const TopologyShard* FindShard(ShardId id) const;
  /// The shard that owns a key slot or friend slot, or nullptr.
  [[nodiscard]] const TopologyShard* OwnerOf(uint32_t slot) const;
  /// The shard of which the node has a replica, or nullptr. A node has at most one.
  [[nodiscard]] const TopologyShard* ShardWith(NodeId node) const;
  /// Whether the voters are unchanged. If not, the former ones may be needed for the next version.
  [[nodiscard]] bool IsSettled() const { return voters == voters_before; }
};

inline constexpr size_t kVotersMax = 7;
/// With fewer voters, there is no automatic failover.
inline constexpr size_t kFailoverVotersMin = 3;

inline constexpr size_t kSettingNameMax = 128;

/// The name of a per-namespace setting. A long name is truncated, so namespaces may share one.
[[nodiscard]] inline std::string NamespaceSetting(std::string_view prefix, std::string_view ns) {
  return std::string(prefix) += ns.substr(0, kSettingNameMax - prefix.size());
}

/// The prefix of a setting that marks a namespace as scattered: see ScatteredNamespaces.
inline constexpr std::string_view kScatteredSetting = "scattered:";
/// Like kScatteredSetting, for the history of such sessions after they have ended.
inline constexpr std::string_view kScatteredHistorySetting = "scattered-history:";
/// Like kScatteredSetting, for a namespace in which a user may be blocked.
inline constexpr std::string_view kBlocksSetting = "blocks:";

/// The prefix of a setting that holds an account's ACL rules. Empty: the account was removed.
inline constexpr std::string_view kUserSetting = "user:";

/// The setting that is "no" while an operator has stopped slot migration.
inline constexpr std::string_view kMovesSetting = "slots-move";
[[nodiscard]] bool MayMoveSlots(const Topology& topology);

/// The key slots and friend slots of a transfer in `topology`.
[[nodiscard]] SlotSet SlotsOf(const Topology& topology, const SlotTransfer& transfer);

[[nodiscard]] SlotSet SlotsOwnedBy(const Topology& topology, ShardId shard);

/// Makes `shard` the owner of `slots`. Joins adjacent ranges of one shard.
void AssignSlots(Topology& topology, const std::vector<SlotSpan>& slots, ShardId shard);

/// How many slots of `ranges` belong to `shard`.
[[nodiscard]] uint32_t CountSlots(std::span<const SlotRange> ranges, ShardId shard);
/// Fills Topology::friend_slots, if it is empty. No slot changes its owner or its transfer.
void SeparateFriendSlots(Topology& topology);
/// A hash of the owners of all key slots, by which nodes compare them. It is never 0.
[[nodiscard]] uint64_t OwnersNumber(const Topology& topology);

/// Checks that a document can be proposed. Fails with kInvalid, naming the part that is wrong.
[[nodiscard]] Result<void> CheckTopology(const Topology& topology);

[[nodiscard]] bool IsStandby(const Topology& topology, NodeId id);
[[nodiscard]] bool HasStandbys(const Topology& topology);
/// How long a slot migration waits for a standby that is silent.
inline constexpr int64_t kStandbyWaitMaxMs = 60'000;

[[nodiscard]] bool HasNode(std::span<const NodeId> ids, NodeId id);

/// Whether `some` contains more than half of `all`, which must have no duplicates.
[[nodiscard]] bool IsQuorum(std::span<const NodeId> some, std::span<const NodeId> all);

/// Like Topology::FindShard, for a topology that is being changed.
[[nodiscard]] inline TopologyShard* ShardIn(Topology& topology, ShardId id) {
  for (TopologyShard& shard : topology.shards)
    if (shard.id == id) return &shard;
  return nullptr;
}

}  // namespace cloakroom
