#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The number of shards and of replicas per shard, from the topology's settings.
struct ShardRules {
  static constexpr std::string_view kReplicasSetting = "cluster-replicas";
  static constexpr std::string_view kShardsSetting = "cluster-shards";
  /// The intended number of nodes. A single extra node counts as a replacement, and adds no shard.
  static constexpr std::string_view kNodesSetting = "cluster-nodes";
  /// The old cluster's kShardsSetting, while a promoted cluster waits for its replicas.
  static constexpr std::string_view kOldShardsSetting = "cluster-shards-before-promotion";
  static constexpr size_t kReplicasMax = 10;

  size_t replicas = 1;    // replicas per shard, not counting the primary
  size_t shards_max = 0;  // 0 allows as many shards as there are nodes for

  [[nodiscard]] static ShardRules Of(const Topology& topology);
  /// Whether the cluster has, or once had, several shards.
  [[nodiscard]] static bool HasHadMany(const Topology& topology);
  [[nodiscard]] static std::map<std::string, std::string> SettingsOf(size_t replicas,
                                                                     size_t shards_max);
  /// The number of replicas that a shard needs, including the primary.
  [[nodiscard]] size_t replication_factor() const { return replicas + 1; }
  /// How many replicas a shard takes if the spare nodes do not suffice for another shard.
  [[nodiscard]] size_t replication_factor_max() const {
    return std::max<size_t>(3, replication_factor() + 1);
  }
};

/// Whether a shard owns any key slot or friend slot.
[[nodiscard]] bool HasSlots(const Topology& topology, ShardId shard);

/// The id that the next new shard gets. Precondition: the topology has a shard.
[[nodiscard]] ShardId NextShardId(const Topology& topology);

/// Explains why the cluster adds no shard although it has enough nodes. Otherwise empty.
[[nodiscard]] std::string SingleShardWarning(const Topology& topology,
                                             SinceContact since_contact_ms);

// The functions below return whether they have changed `next`.

/// Marks or unmarks shards as outgoing, so that the rest fit the nodes and the rules.
[[nodiscard]] bool ChooseOutgoingShards(Topology& next, SinceContact since_contact_ms);

/// What PlanShards keeps between calls.
struct PlanState {
  /// Outgoing shards that had slots a moment ago, and until when they are kept. Their primaries
  /// may still hold replies that wait for other shards.
  std::map<ShardId, int64_t> draining_until_us{};
  bool expects_more = false;  // a node has just joined, so more may follow
  bool is_growing = false;    // nodes are joining in quick succession
  size_t rotation = 0;        // the round-robin cursor of PlaceNodes
};

/// Creates a shard, removes one, or places a node, as the number of nodes demands. While shards
/// are being added, it takes many such steps at once. Precondition: DecidesForAll.
[[nodiscard]] bool PlanShards(Topology& next, SinceContact since_contact_ms, PlanState& state);

}  // namespace cloakroom
