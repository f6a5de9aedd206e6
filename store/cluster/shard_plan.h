#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "store/cluster/membership.h"
#include "store/topology/topology.h"

namespace cloakroom {

/// How many shards a cluster has, and how many copies each. The topology's settings say it, so that
/// all nodes follow the same rules.
struct ShardRules {
  static constexpr std::string_view kReplicasSetting = "cluster-replicas";
  static constexpr std::string_view kShardsSetting = "cluster-shards";
  static constexpr size_t kReplicasMax = 10;

  size_t replicas = 1;    // of each shard, besides its primary
  size_t shards_max = 0;  // 0: as many as there are nodes for

  [[nodiscard]] static ShardRules Of(const Topology& topology);
  /// Whether the cluster has, or once had, several shards.
  [[nodiscard]] static bool HasHadMany(const Topology& topology);
  /// The settings of a new cluster with these rules.
  [[nodiscard]] static std::map<std::string, std::string> SettingsOf(size_t replicas,
                                                                     size_t shards_max);
  /// The copies of one shard that count for its safety.
  [[nodiscard]] size_t copies() const { return replicas + 1; }
};

/// Whether the rules allow a further shard, and enough nodes are alive for it.
[[nodiscard]] bool HasNodesForAnotherShard(const Topology& topology, SilenceOf silent_ms);

/// Makes new shards if there are nodes for them, and removes shards if there are too few nodes.
/// Until there are enough nodes for a new shard, they are further replicas of the others. Moves
/// replicas to shards that lack some. Only the node that decides for all may do it: see
/// DecidesForAll.
///   returns  whether `next` has changed
[[nodiscard]] bool PlanShards(Topology& next, SilenceOf silent_ms);

}  // namespace cloakroom
