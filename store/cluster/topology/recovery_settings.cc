#include "store/cluster/topology/recovery_settings.h"

#include <algorithm>
#include <charconv>
#include <vector>

#include "store/base/format.h"
#include "store/base/number.h"
#include "store/base/text/utf8.h"
#include "store/cluster/topology/failover_timeout.h"
#include "store/cluster/topology/slot_placement.h"

namespace cloakroom {
namespace {

constexpr std::string_view kIdFloorSetting = "id-floor";
constexpr std::string_view kPromotedFromSetting = "promoted-from";
constexpr std::string_view kSupersedesSetting = "supersedes";
constexpr size_t kTableChecksMax = 200;

/// The name has the cluster's own id, because a promoted or recovered cluster inherits settings.
std::string SupersededSetting(const Topology& topology) {
  return fmt::format("superseded:{:016x}", topology.cluster);
}

std::string RejectedSetting(ClusterId promoted) {
  return fmt::format("promotion-rejected:{:016x}", promoted);
}

ClusterId ClusterInSetting(const Topology& topology, std::string_view name) {
  const auto found = topology.settings.find(std::string(name));
  ClusterId cluster = kNoCluster;
  if (found != topology.settings.end())
    std::from_chars(found->second.data(), found->second.data() + found->second.size(), cluster, 16);
  return cluster;
}

void SetClusterSetting(Topology& next, std::string_view name, ClusterId cluster) {
  next.settings[std::string(name)] = fmt::format("{:016x}", cluster);
}

std::string IdSkipSetting(ShardId shard) { return fmt::format("skip-ids:{}", shard); }

int64_t LeadingInteger(std::string_view text) {
  int64_t value = 0;
  return ParseInteger(text.substr(0, text.find(' ')), value) ? value : 0;
}

std::vector<std::string_view> UncheckedTables(const std::map<std::string, std::string>& settings) {
  std::vector<std::string_view> tables;
  for (const auto& [name, table] : settings)
    if (name.starts_with(kTableCheckSetting) && !table.empty()) tables.emplace_back(table);
  return tables;
}

}  // namespace

ClusterId PromotedFrom(const Topology& topology) {
  return ClusterInSetting(topology, kPromotedFromSetting);
}

void SetPromotedFrom(Topology& next, ClusterId former) {
  SetClusterSetting(next, kPromotedFromSetting, former);
}

bool Supersedes(const Topology& topology, ClusterId former) {
  return former != kNoCluster && ClusterInSetting(topology, kSupersedesSetting) == former;
}

void SetSupersedes(Topology& next, ClusterId former) {
  SetClusterSetting(next, kSupersedesSetting, former);
}

ClusterId SupersededBy(const Topology& topology) {
  return ClusterInSetting(topology, SupersededSetting(topology));
}

void SetSupersededBy(Topology& next, ClusterId successor) {
  SetClusterSetting(next, SupersededSetting(next), successor);
}

bool IsPromotionRejected(const Topology& topology, ClusterId promoted) {
  return topology.settings.contains(RejectedSetting(promoted));
}

void RejectPromotion(Topology& next, ClusterId promoted) {
  next.settings[RejectedSetting(promoted)] = "yes";
  if (SupersededBy(next) == promoted) next.settings.erase(SupersededSetting(next));
}

bool SurvivesRecovery(std::string_view name) {
  return name.starts_with(kUserSetting) || name.starts_with(kTableCheckSetting) ||
         name.starts_with(kSingleShardSetting) || name == kIdFloorSetting ||
         name == kFailoverTimeoutSetting || name == kPlacementSetting || name == "cluster-role" ||
         name == "cluster-multi" || name == "cluster-events" || name == kUncertainSetting ||
         name == "notify-keyspace-events";
}

void SetIdSkip(Topology& next, ShardId shard, std::optional<IdSkip> skip) {
  if (!skip)
    next.settings.erase(IdSkipSetting(shard));
  else
    next.settings[IdSkipSetting(shard)] =
        fmt::format("{}{}", skip->margin, skip->needs_table_check ? " check" : "");
}

std::optional<IdSkip> DueIdSkip(const Topology& topology, ShardId shard) {
  const auto found = topology.settings.find(IdSkipSetting(shard));
  if (found == topology.settings.end()) return std::nullopt;
  return IdSkip{LeadingInteger(found->second), found->second.ends_with(" check")};
}

bool IsAnyIdSkipDue(const Topology& topology) {
  return std::ranges::any_of(topology.shards, [&topology](const TopologyShard& shard) {
    return DueIdSkip(topology, shard.id).has_value();
  });
}

int64_t IdFloor(const Topology& topology) {
  const auto found = topology.settings.find(std::string(kIdFloorSetting));
  return found == topology.settings.end() ? 0 : LeadingInteger(found->second);
}

void RaiseIdFloor(Topology& next, int64_t floor) {
  if (floor > IdFloor(next)) next.settings[std::string(kIdFloorSetting)] = std::to_string(floor);
}

void RequireTableCheck(std::map<std::string, std::string>& settings, std::string_view table) {
  if (UncheckedTables(settings).size() >= kTableChecksMax) return;
  std::string& value = settings[NamespaceSetting(kTableCheckSetting, table)];
  if (value.empty()) value = table;
}

std::string TableCheckWarning(const Topology& topology) {
  const std::vector<std::string_view> tables = UncheckedTables(topology.settings);
  if (tables.empty()) return {};
  std::string text =
      "Parts of the data are lost or from different times, so lookups may miss users and "
      "friendships may be one-sided. Run";
  for (size_t i = 0; i < tables.size(); ++i) {
    text += i == 0 ? " `cloakroom-cli table check " : ", `table check ";
    AppendPrintable(text, tables[i]);
    text += '`';
  }
  if (tables.size() >= kTableChecksMax) text += ", and the same for all other namespaces";
  return text;
}

}  // namespace cloakroom
