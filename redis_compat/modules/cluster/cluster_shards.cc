// CLUSTER ABANDON, REWEIGH, DEDICATE and SET, which change the slot distribution and the
// cluster-wide settings.

#include <absl/strings/match.h>

#include <charconv>
#include <cmath>
#include <string_view>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/cluster/cluster.h"
#include "redis_compat/modules/cluster/cluster_job.h"
#include "store/base/format.h"
#include "store/cluster/topology/failover_timeout.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/cluster/topology/slot_placement.h"

namespace cloakroom {
namespace {

struct ClusterSetting {
  std::string_view keyword;
  std::string_view name;  // the setting's name in the topology
  int64_t max;            // the maximum value, or 0 for a yes/no setting
};

constexpr ClusterSetting kClusterSettings[] = {
    {"REPLICAS", "cluster-replicas", 10},
    {"SHARDS", "cluster-shards", kSlotCount},
    {"NODES", "cluster-nodes", kSlotCount},
    {"MOVES", kMovesSetting, 0},
};

Result<ShardId> ReadShard(std::string_view text) {
  int64_t shard = 0;
  if (ParseInteger(text, shard) && shard >= 0 && shard < int64_t{kNoShard})
    return static_cast<ShardId>(shard);
  return Fail(Code::kInvalid, "Invalid shard {}", text);
}

/// Reads a weight such as 1, 0.5 or 2.
Result<Weight> ReadWeight(std::string_view text) {
  constexpr double kMax = static_cast<double>(kWeightMax) / kWeightOne;
  double weight = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), weight);
  if (error != std::errc() || end != text.data() + text.size() || !(weight >= 0 && weight <= kMax))
    return Fail(Code::kInvalid, "Invalid weight {}, must be 0 to {}", text, kMax);
  if (weight > 0 && weight < 1.0 / kWeightOne)
    return Fail(Code::kInvalid, "Invalid weight {}, must be 0 or at least {}", text,
                1.0 / kWeightOne);
  return static_cast<Weight>(std::lround(weight * kWeightOne));
}

Result<JobId> Switch(ClusterControl& cluster, const ClusterSwitch& rule, Args args) {
  const bool is_on = absl::EqualsIgnoreCase(std::string(args[3]), std::string(rule.on));
  if (!is_on && !absl::EqualsIgnoreCase(std::string(args[3]), std::string(rule.off)))
    return Fail(Code::kInvalid, "Invalid value {}, must be {} or {}", args[3], rule.on, rule.off);
  return cluster.requests().SetEverywhere(rule.name, is_on ? rule.on : rule.off);
}

Result<JobId> SetFailoverTimeout(ClusterControl& cluster, std::string_view text) {
  TimeMs timeout_ms = 0;
  if (!ParseInteger(text, timeout_ms) || timeout_ms < kFailoverTimeoutMinMs ||
      timeout_ms > kFailoverTimeoutMaxMs)
    return Fail(Code::kInvalid, "Invalid value {}, must be {} to {} milliseconds", text,
                kFailoverTimeoutMinMs, kFailoverTimeoutMaxMs);
  return cluster.requests().SetEverywhere(kFailoverTimeoutSetting, std::to_string(timeout_ms));
}

Result<JobId> SetPlacement(ClusterControl& cluster, Args args) {
  if (!args.Is(3, "RING") && !args.Is(3, "RANGES"))
    return Fail(Code::kInvalid, "Invalid value {}, must be ring or ranges", args[3]);
  return cluster.requests().SetEverywhere(
      kPlacementSetting, (args.Is(3, "RING") ? kPlaceByRing : kPlaceByRanges).setting);
}

/// Marks the pending `table check` of a table such as "users web" as done.
Result<JobId> SetChecked(ClusterControl& cluster, std::string_view table) {
  const std::string name = NamespaceSetting(kTableCheckSetting, table);
  if (cluster.topology() == nullptr || !cluster.topology()->settings.contains(name))
    return Fail(Code::kNotFound, "no check of this table is pending");
  return cluster.requests().SetEverywhere(name, "");
}

}  // namespace

Result<void> ClusterAbandon(CommandContext& ctx, Args args, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    TRY(const ShardId shard, ReadShard(args[2]));
    return ctx.server.cluster->requests().Abandon(shard);
  });
}

Result<void> ClusterReweigh(CommandContext& ctx, Args args, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    TRY(const ShardId shard, ReadShard(args[2]));
    TRY(const Weight weight, ReadWeight(args[3]));
    return ctx.server.cluster->requests().Reweigh(shard, weight);
  });
}

Result<void> ClusterDedicate(CommandContext& ctx, Args args, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    TRY(const ShardId shard, ReadShard(args[2]));
    if (!args.Is(3, "FRIENDS") && !args.Is(3, "NONE"))
      return Fail(Code::kInvalid, "Invalid table {}, must be FRIENDS or NONE", args[3]);
    return ctx.server.cluster->requests().Dedicate(shard, args.Is(3, "FRIENDS"));
  });
}

Result<void> ClusterSet(CommandContext& ctx, Args args, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    for (const ClusterSetting& setting : kClusterSettings) {
      if (!args.Is(2, setting.keyword)) continue;
      int64_t number = 0;
      const bool is_number = ParseInteger(args[3], number) && number >= 0 && number <= setting.max;
      if (setting.max > 0 && !is_number)
        return Fail(Code::kInvalid, "Invalid value {}, must be 0 to {}", args[3], setting.max);
      if (setting.max == 0 && !args.Is(3, "YES") && !args.Is(3, "NO"))
        return Fail(Code::kInvalid, "Invalid value {}, must be yes or no", args[3]);
      const std::string value = setting.max > 0    ? std::to_string(number)
                                : args.Is(3, "NO") ? "no"
                                                   : "yes";
      return ctx.server.cluster->requests().Set(setting.name, value);
    }
    if (args.Is(2, "PLACEMENT")) return SetPlacement(*ctx.server.cluster, args);
    if (args.Is(2, "CHECKED")) return SetChecked(*ctx.server.cluster, args[3]);
    if (args.Is(2, "FAILOVER-TIMEOUT")) return SetFailoverTimeout(*ctx.server.cluster, args[3]);
    for (const ClusterSwitch& rule : {kRoleMaster, kMultiSplit, kEventsOwn, kCloseIfUncertain})
      if (args.Is(2, rule.keyword)) return Switch(*ctx.server.cluster, rule, args);
    return Fail(
        Code::kInvalid,
        "Unknown setting {}, must be REPLICAS, SHARDS, NODES, MOVES, ROLE, MULTI, EVENTS, CHECKED, "
        "UNCERTAIN, PLACEMENT or FAILOVER-TIMEOUT",
        args[2]);
  });
}

}  // namespace cloakroom
