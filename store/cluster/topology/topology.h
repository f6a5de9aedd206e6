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

/// Names a node. A node draws its id when it finds an empty disk, and keeps it as long as the disk.
using NodeId = uint64_t;
inline constexpr NodeId kNoNode = 0;

/// Names a cluster. The first node draws it.
using ClusterId = uint64_t;
inline constexpr ClusterId kNoCluster = 0;

/// The epochs of a shard begin here. So no epoch belongs to two shards, and the epoch of a record
/// tells to which shard it belongs.
[[nodiscard]] constexpr uint64_t FirstEpochOf(ShardId shard) { return uint64_t{shard} << 32 | 1; }
[[nodiscard]] constexpr ShardId ShardOfEpoch(uint64_t epoch) {
  return static_cast<ShardId>(epoch >> 32);
}
/// An epoch as people see it: how many primaries its shard has had.
[[nodiscard]] constexpr uint32_t EpochNumber(uint64_t epoch) {
  return static_cast<uint32_t>(epoch);
}

// Each part below has a field `later`. It holds what a newer build has added to the part. This
// build cannot read it, but keeps it when it changes the rest.

struct TopologyNode {
  NodeId id = kNoNode;
  std::string host;
  uint16_t port = 0;                 // for clients
  uint16_t link_port = 0;            // for other nodes
  uint16_t cluster_client_port = 0;  // for clients that are to be redirected; 0: there is none
  bool witness = false;              // it votes, and has no replica of any shard
  bool leaves = false;               // it is to be removed once others do what it did
  bool delayed = false;              // its replicas stay behind, and none becomes the primary
  uint32_t build = 0;                // see features.h
  uint32_t memory_mib = 0;           // how much it has for data; 0: not known
  ShardId shard = kNoShard;          // whose replica it shall have; kNoShard: any
  std::string zone{};                // machines that may fail together; empty: not known
  std::string link_host{};           // where other nodes reach it; empty: at `host`
  bool no_failover = false;          // it becomes the primary only if no other replica can
  uint16_t clear_client_port = 0;    // in place of cluster_client_port for clients without TLS
  uint16_t tls_client_port = 0;      // and for those with it; 0: nothing takes its place
  bool reads = false;                // as a replica, it asks for read leases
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

/// One node's copy of a shard's state. The primary has a replica, too.
struct ShardReplica {
  NodeId node = kNoNode;
  /// Drawn anew whenever the replica may have lost records that it had confirmed. 0: not known.
  uint64_t incarnation = 0;
  /// Whether the replica has every record whose answer promised a second replica.
  bool in_step = false;
  /// If the replica was struck out of those in step: the shard's newest record of that moment.
  uint64_t out_epoch = 0;
  uint64_t out_sequence = 0;
  std::string later{};
  friend bool operator==(const ShardReplica&, const ShardReplica&) = default;
};

/// The slots from `first` to `last`, both included.
struct SlotSpan {
  uint16_t first = 0;
  uint16_t last = 0;
  friend bool operator==(const SlotSpan&, const SlotSpan&) = default;
};

/// Slots that a shard hands over to another one. Until all their data is there, they are its own.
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
  uint64_t run = 0;          // the process that may serve as primary, by its random number
  NodeId wanted = kNoNode;   // whom the primary shall hand its role to; kNoNode: nobody
  std::vector<ShardReplica> replicas{};
  Weight weight = kWeightOne;  // multiplies the share that its memory gives it; 0: it gets no slots
  bool leaves = false;         // it is to be removed once others have its slots
  bool dedicated = false;      // it is to have friend slots alone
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

/// Who is in the cluster and who does what. The voters keep this document, and replace it as a
/// whole. Each replacement raises the version by one.
struct Topology {
  ClusterId cluster = kNoCluster;
  uint64_t version = 0;
  uint64_t author = 0;  // random, so that who proposed this version recognises it
  uint64_t list = 0;    // the version that last changed the voters
  std::vector<NodeId> voters{};
  std::vector<NodeId> voters_before{};  // those of the version before
  std::vector<TopologyNode> nodes{};
  std::vector<TopologyShard> shards{};
  std::vector<SlotRange> slots{};  // the key slots; those in no range have no owner
  /// Empty until a shard is dedicated: each friend slot belongs to the owner of its key slot, and
  /// moves with it.
  std::vector<SlotRange> friend_slots{};
  std::map<std::string, std::string> settings{};
  std::string later{};
  friend bool operator==(const Topology&, const Topology&) = default;

  /// The node with this id, or nullptr.
  [[nodiscard]] const TopologyNode* Find(NodeId id) const;
  /// The shard with this id, or nullptr.
  [[nodiscard]] const TopologyShard* FindShard(ShardId id) const;
  /// The shard that owns a key slot or friend slot, or nullptr.
  [[nodiscard]] const TopologyShard* OwnerOf(uint32_t slot) const;
  /// The shard of which the node has a replica, or nullptr. A node has at most one.
  [[nodiscard]] const TopologyShard* ShardWith(NodeId node) const;
  /// Whether the voters are those of the version before. If not, the former voters may still be
  /// needed to go on from this version.
  [[nodiscard]] bool IsSettled() const { return voters == voters_before; }
};

inline constexpr size_t kVotersMax = 7;
/// With fewer voters, there is no automatic failover.
inline constexpr size_t kFailoverVotersMin = 3;

inline constexpr size_t kSettingNameMax = 128;

/// The name of the setting of the topology that flags a namespace. A long name is truncated, so
/// namespaces may share a setting.
[[nodiscard]] inline std::string NamespaceSetting(std::string_view prefix, std::string_view ns) {
  return std::string(prefix) += ns.substr(0, kSettingNameMax - prefix.size());
}

/// With the name of a namespace behind it, a setting that says that it has sessions in other slots
/// than those of their users. See ScatteredNamespaces.
inline constexpr std::string_view kScatteredSetting = "scattered:";
/// As kScatteredSetting, for the records of such sessions that have ended.
inline constexpr std::string_view kScatteredHistorySetting = "scattered-history:";

/// With the name of a user behind it, a setting that has the user's rules. Empty: it was removed.
inline constexpr std::string_view kUserSetting = "user:";

/// A setting. "no": people have stopped all moves of slots.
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
/// A number that names the owners of all key slots. Nodes that know the same owners have the same.
/// It is never 0.
[[nodiscard]] uint64_t OwnersNumber(const Topology& topology);

/// Checks that a document can be proposed.
///   errors  kInvalid  the message names the part that is wrong, and why
[[nodiscard]] Result<void> CheckTopology(const Topology& topology);

[[nodiscard]] bool HasNode(std::span<const NodeId> ids, NodeId id);

/// Whether `some` is a quorum: more than half of `all`. Neither has an id twice.
[[nodiscard]] bool IsQuorum(std::span<const NodeId> some, std::span<const NodeId> all);

/// The shard `id` of a topology that is being changed, or null.
[[nodiscard]] inline TopologyShard* ShardIn(Topology& topology, ShardId id) {
  for (TopologyShard& shard : topology.shards)
    if (shard.id == id) return &shard;
  return nullptr;
}

}  // namespace cloakroom
