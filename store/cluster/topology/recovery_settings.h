#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "store/cluster/topology/topology.h"

namespace cloakroom {

// The settings of the topology that concern lost data.

/// The prefix of the settings that keep a cluster from adding a second shard by itself.
inline constexpr std::string_view kSingleShardSetting = "single-shard:";
/// The prefix of a setting that requests `table check`, followed by a table such as "users web".
/// The value is the table, or empty once it has been checked.
inline constexpr std::string_view kTableCheckSetting = "table-check:";

/// The prefix of a setting that has the store time up to which a shard's lagging standby is
/// complete.
inline constexpr std::string_view kStandbyCompleteSetting = "standby-complete:";

/// How far a recovery raises an epoch. The old cluster cannot have reached that epoch meanwhile.
inline constexpr uint64_t kRecoveredEpochs = 1'000'000;

/// The cluster whose standbys have formed this one, or kNoCluster.
[[nodiscard]] ClusterId PromotedFrom(const Topology& topology);
void SetPromotedFrom(Topology& next, ClusterId former);
/// Whether `former` must stop serving. A rehearsal does not demand that.
[[nodiscard]] bool Supersedes(const Topology& topology, ClusterId former);
void SetSupersedes(Topology& next, ClusterId former);
/// The cluster that has superseded this one, or kNoCluster.
[[nodiscard]] ClusterId SupersededBy(const Topology& topology);
void SetSupersededBy(Topology& next, ClusterId successor);
/// Whether an operator has decided that the cluster `promoted` does not supersede this one.
[[nodiscard]] bool IsPromotionRejected(const Topology& topology, ClusterId promoted);
void RejectPromotion(Topology& next, ClusterId promoted);

/// "close" or "error". A new cluster has "close", and a topology without the setting means "error".
inline constexpr char kUncertainSetting[] = "cluster-uncertain";

/// Whether a backup that has no origin is taken for a cluster's, given the epoch of its last
/// record. A cluster begins with epoch 2, which a standalone server reaches only by a promotion.
[[nodiscard]] constexpr bool IsClusterEpoch(uint64_t epoch) { return epoch > FirstEpochOf(0); }

/// Whether the setting `name` is copied along when a new cluster takes over a cluster's data.
[[nodiscard]] bool SurvivesRecovery(std::string_view name);

/// What the primary of a shard must do after a loss of data, before it issues ids again.
struct IdSkip {
  int64_t margin = 0;
  bool needs_table_check = false;  // whether the shards may disagree about rows
  friend bool operator==(const IdSkip&, const IdSkip&) = default;
};
/// Requests a skip. Without a value, clears the request.
void SetIdSkip(Topology& next, ShardId shard, std::optional<IdSkip> skip);
[[nodiscard]] std::optional<IdSkip> DueIdSkip(const Topology& topology, ShardId shard);
[[nodiscard]] bool IsAnyIdSkipDue(const Topology& topology);

/// All sequences continue above this value, including those whose row was lost.
[[nodiscard]] int64_t IdFloor(const Topology& topology);
void RaiseIdFloor(Topology& next, int64_t floor);

/// Requests a check of `table`, unless the limit of pending checks has been reached.
void RequireTableCheck(std::map<std::string, std::string>& settings, std::string_view table);
/// A warning that lists the pending checks. Empty: there are none.
[[nodiscard]] std::string TableCheckWarning(const Topology& topology);

}  // namespace cloakroom
