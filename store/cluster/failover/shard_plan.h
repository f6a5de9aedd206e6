#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// How many shards a cluster has, and how many replicas each. The topology's settings say it, so
/// that all nodes follow the same rules.
struct ShardRules {
  static constexpr std::string_view kReplicasSetting = "cluster-replicas";
  static constexpr std::string_view kShardsSetting = "cluster-shards";
  /// The intended number of nodes. One more is a replacement, and completes no shard.
  static constexpr std::string_view kNodesSetting = "cluster-nodes";
  static constexpr size_t kReplicasMax = 10;

  size_t replicas = 1;    // of each shard, besides its primary
  size_t shards_max = 0;  // 0: as many as there are nodes for

  [[nodiscard]] static ShardRules Of(const Topology& topology);
  /// Whether the cluster has, or once had, several shards.
  [[nodiscard]] static bool HasHadMany(const Topology& topology);
  /// The settings of a new cluster with these rules.
  [[nodiscard]] static std::map<std::string, std::string> SettingsOf(size_t replicas,
                                                                     size_t shards_max);
  /// The replicas of one shard that count for its safety, that of the primary included.
  [[nodiscard]] size_t replication_factor() const { return replicas + 1; }
  /// How many replicas a shard takes if there are nodes for no further shard.
  [[nodiscard]] size_t replication_factor_max() const {
    return std::max<size_t>(3, replication_factor() + 1);
  }
};

/// Whether a shard owns any key slot or friend slot.
[[nodiscard]] bool HasSlots(const Topology& topology, ShardId shard);

/// The id that the next new shard gets. Precondition: the topology has a shard.
[[nodiscard]] ShardId NextShardId(const Topology& topology);

/// Why the cluster adds no shard although it has nodes for one. Empty: that is not so.
[[nodiscard]] std::string SingleShardWarning(const Topology& topology, SilenceOf silent_ms);

/// Has shards leave if there are too few nodes for all, or more shards than the rules allow. Lets
/// one stay after all if that has changed.
///   returns  whether `next` has changed
[[nodiscard]] bool ChooseLeavingShards(Topology& next, SilenceOf silent_ms);

/// What a node keeps between its plans.
struct PlanState {
  /// Leaving shards that had slots a moment ago, and until when they stay. Their primaries may
  /// still hold replies that wait for other shards.
  std::map<ShardId, int64_t> draining_until_us{};
  bool expects_more = false;  // see Attendance::expects_more
  bool is_growing = false;    // see Attendance::is_growing
  size_t turn = 0;            // see PlaceNodes
};

/// Takes one step: makes a shard if there are nodes for it, removes one if there are too few, or
/// places a node. While the cluster gains shards, it takes many steps at once. Only the node that
/// decides for all may do it: see DecidesForAll.
///   returns  whether `next` has changed
[[nodiscard]] bool PlanShards(Topology& next, SilenceOf silent_ms, PlanState& state);

/// Gives a shard to a node that has none. A voter of a build before 4 leaves that to the primaries.
///   returns  whether `next` has changed
[[nodiscard]] bool PlaceFreeNode(Topology& next, SilenceOf silent_ms, PlanState& state);

}  // namespace cloakroom
