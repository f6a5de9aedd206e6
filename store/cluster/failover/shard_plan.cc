#include "store/cluster/failover/shard_plan.h"

#include <algorithm>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/log.h"
#include "store/base/number.h"
#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/placement.h"
#include "store/cluster/topology/recovery_settings.h"

namespace cloakroom {
namespace {

/// How many shards the cluster has had. Each id is used once.
constexpr std::string_view kMadeSetting = "shards-made";
/// Limits how long one call of PlanShards blocks the event loop.
constexpr size_t kGrowthStepsMax = 100;

size_t NumberIn(const Topology& topology, std::string_view name, size_t otherwise) {
  const auto found = topology.settings.find(std::string(name));
  int64_t number = 0;
  if (found == topology.settings.end() || !ParseInteger(found->second, number) || number < 0)
    return otherwise;
  return static_cast<size_t>(number);
}

size_t Staying(const Topology& topology) {
  return static_cast<size_t>(std::ranges::count(topology.shards, false, &TopologyShard::leaves));
}

/// Whether the rules allow another shard, and enough nodes are alive for it.
bool HasNodesForAnother(const Topology& topology, SinceContact since_contact_ms) {
  const ShardRules rules = ShardRules::Of(topology);
  const size_t shards = Staying(topology);
  if (rules.shards_max != 0 && shards >= rules.shards_max) return false;
  const auto nodes = std::ranges::count_if(topology.nodes, [&](const TopologyNode& node) {
    return Serves(node) && IsAlive(since_contact_ms(node.id));
  });
  return static_cast<size_t>(nodes) >= (shards + 1) * rules.replication_factor();
}

/// Lists the commands that keep the cluster from adding a second shard automatically, if any.
std::string SplitObstacles(const Topology& topology) {
  std::string text;
  if (topology.shards.size() > 1 || ShardRules::Of(topology).shards_max != 0) return text;
  for (const auto& [name, value] : topology.settings)
    if (name.starts_with(kSingleShardSetting))
      text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", value.substr(value.find(' ') + 1),
                          name.substr(kSingleShardSetting.size()));
  return text;
}

/// Whether the cluster has exactly one node more than configured, which suggests a replacement.
bool HasReplacement(const Topology& topology, SinceContact since_contact_ms) {
  const size_t intended = NumberIn(topology, ShardRules::kNodesSetting, 0);
  if (intended == 0 || InjectBug(Bug::kSplitsForReplacement)) return false;
  return std::cmp_equal(intended + 1, std::ranges::count_if(topology.nodes, [&](const auto& node) {
                          return !node.leaves && !node.standby &&
                                 IsAlive(since_contact_ms(node.id));
                        }));
}

bool MayAddShard(const Topology& topology, SinceContact since_contact_ms) {
  return HasNodesForAnother(topology, since_contact_ms) &&
         !HasReplacement(topology, since_contact_ms) &&
         (SplitObstacles(topology).empty() || InjectBug(Bug::kSplitsDespiteRefusals));
}

/// Counts a shard's replicas on nodes that are neither leaving it nor lost.
size_t NodesOf(const Topology& topology, const TopologyShard& shard,
               SinceContact since_contact_ms) {
  return static_cast<size_t>(
      std::ranges::count_if(shard.replicas, [&](const ShardReplica& replica) {
        const TopologyNode& node = *topology.Find(replica.node);
        const bool is_meant = node.shard == kNoShard || node.shard == shard.id;
        return Serves(node) && is_meant && !IsLost(since_contact_ms(node.id));
      }));
}

/// Whether a shard has slots, or is about to get some.
bool IsUsed(const Topology& topology, ShardId shard) {
  return HasSlots(topology, shard) ||
         std::ranges::any_of(topology.shards,
                             [shard](const auto& other) { return other.transfer.to == shard; });
}

/// Marks a shard for removal if it has no slots and can no longer get a primary.
bool GiveUpEmpty(Topology& next, SinceContact since_contact_ms) {
  for (TopologyShard& shard : next.shards) {
    if (shard.leaves || shard.primary != kNoNode || HasSlots(next, shard.id)) continue;
    const bool is_vain = std::ranges::any_of(shard.replicas, [&](const ShardReplica& replica) {
      const std::optional<TimeMs> since_contact = since_contact_ms(replica.node);
      if (next.Find(replica.node)->leaves) return !IsAlive(since_contact);
      // The shard has never had a primary.
      return shard.epoch == FirstEpochOf(shard.id) && IsLost(since_contact);
    });
    if (is_vain) return shard.leaves = true;
  }
  return false;
}

/// Keeps an outgoing shard if nodes have joined for it, or if no other shard can take its slots.
/// An empty shard gets slots only once it has all its replicas, and may be waiting for the nodes
/// of the outgoing one. In that case the empty shards are removed instead.
bool Reprieve(Topology& next, SinceContact since_contact_ms) {
  if (Staying(next) == next.shards.size()) return false;
  if (MayAddShard(next, since_contact_ms))
    for (TopologyShard& shard : next.shards)
      if (shard.primary != kNoNode && std::exchange(shard.leaves, false)) return true;
  const size_t replicas = ShardRules::Of(next).replication_factor();
  // A shard without weight takes no slots, but keeps its own if no other could be left instead.
  const bool needs_weight = std::ranges::any_of(next.shards, [&](const TopologyShard& shard) {
    return shard.weight > 0 && HasSlots(next, shard.id);
  });
  const bool is_stuck = std::ranges::none_of(next.shards, [&](const TopologyShard& shard) {
    return !shard.leaves && (shard.weight > 0 || !needs_weight) &&
           (IsUsed(next, shard.id) || NodesOf(next, shard, since_contact_ms) >= replicas);
  });
  if (!is_stuck) return false;
  for (TopologyShard& shard : next.shards) shard.leaves = !HasSlots(next, shard.id);
  return true;
}

/// Marks shards for removal until there are enough nodes for the remaining shards.
bool Shrink(Topology& next, SinceContact since_contact_ms) {
  const ShardRules rules = ShardRules::Of(next);
  // A node failure alone never removes a shard. However, a leaving node cannot wait for a lost node
  // to replace it.
  const bool is_asked = std::ranges::any_of(next.nodes, [&next](const TopologyNode& node) {
    return node.leaves && !node.delayed && next.ShardWith(node.id) != nullptr;
  });
  const auto nodes = std::ranges::count_if(next.nodes, [&](const TopologyNode& node) {
    if (!Serves(node)) return false;
    return !IsLost(since_contact_ms(node.id)) || (!is_asked && next.ShardWith(node.id) != nullptr);
  });
  size_t allowed = std::max<size_t>(static_cast<size_t>(nodes) / rules.replication_factor(), 1);
  if (rules.shards_max != 0) allowed = std::min(allowed, rules.shards_max);
  const size_t staying = Staying(next);
  for (size_t left = staying; left > allowed; --left) {
    const auto takers = std::ranges::count_if(
        next.shards, [](const TopologyShard& shard) { return !shard.leaves && shard.weight > 0; });
    const auto rank_of = [&](const TopologyShard& shard) {
      const bool is_last_taker = takers == 1 && shard.weight > 0;
      const bool is_dead =
          shard.primary == kNoNode && HasSlots(next, shard.id) &&
          std::ranges::all_of(shard.replicas, [&](const ShardReplica& replica) {
            return IsUnreachable(since_contact_ms(replica.node)) || IsStandby(next, replica.node);
          });
      return std::tuple(shard.leaves, is_last_taker, is_dead,
                        NodesOf(next, shard, since_contact_ms), shard.weight > 0,
                        kNoShard - shard.id);
    };
    std::ranges::min_element(next.shards, {}, rank_of)->leaves = true;
  }
  DCHECK(Staying(next) == std::min(staying, allowed));
  return staying > allowed;
}

/// Removes a shard that has handed over all its slots.
bool RemoveEmpty(Topology& next, const PlanState& state) {
  const auto empty = std::ranges::find_if(next.shards, [&](const TopologyShard& shard) {
    return shard.leaves && !IsUsed(next, shard.id) && !state.draining_until_us.contains(shard.id);
  });
  if (empty == next.shards.end()) return false;
  Log(LogLevel::kNotice, "Removing shard {}, which has no slots left", empty->id);
  next.shards.erase(empty);
  return true;
}

/// Unassigns new spares, and the nodes assigned to a shard that neither exists nor is `coming`.
bool FreeNodes(Topology& next, ShardId coming, SinceContact since_contact_ms) {
  bool changes = false;
  for (TopologyNode& node : next.nodes) {
    if (node.shard == kNoShard || next.FindShard(node.shard) != nullptr) continue;
    if (node.shard == coming && Serves(node) && !IsUnreachable(since_contact_ms(node.id))) continue;
    if (node.shard == kSpare && next.ShardWith(node.id) != nullptr) continue;
    node.shard = kNoShard;
    changes = true;
  }
  return changes;
}

/// The id of the next shard, if there are nodes for one. Otherwise kNoShard.
ShardId ComingShard(const Topology& topology, SinceContact since_contact_ms) {
  if (Staying(topology) < topology.shards.size() || !MayAddShard(topology, since_contact_ms))
    return kNoShard;
  return NextShardId(topology);
}

/// Creates shard `id` once the nodes assigned to it are free.
bool MakeShard(Topology& next, ShardId id, SinceContact since_contact_ms) {
  // A shard id is never reused, because its epochs would repeat.
  DCHECK(id == NextShardId(next));
  TopologyShard shard{.id = id, .epoch = FirstEpochOf(id)};
  for (const TopologyNode& node : next.nodes) {
    if (node.shard != id) continue;
    if (next.ShardWith(node.id) != nullptr || !IsAlive(since_contact_ms(node.id))) return false;
    shard.replicas.push_back({.node = node.id});
  }
  if (shard.replicas.size() < ShardRules::Of(next).replication_factor()) return false;
  Log(LogLevel::kNotice, "Shard {} was created with {} nodes", id, shard.replicas.size());
  next.settings[std::string(kMadeSetting)] = std::to_string(id + 1);
  next.shards.push_back(std::move(shard));
  return true;
}

/// Whether spare nodes should become extra replicas. In a cluster of several shards, a node that
/// has just joined may instead be the first of a new shard.
bool WantsFurtherReplicas(const Topology& next, SinceContact since_contact_ms,
                          const PlanState& state) {
  return !(state.expects_more && next.shards.size() > 1) && !MayAddShard(next, since_contact_ms);
}

}  // namespace

ShardRules ShardRules::Of(const Topology& topology) {
  ShardRules rules;
  rules.replicas = std::min(NumberIn(topology, kReplicasSetting, 1), kReplicasMax);
  rules.shards_max = NumberIn(topology, kShardsSetting, 1);
  return rules;
}

bool ShardRules::HasHadMany(const Topology& topology) {
  return NumberIn(topology, kMadeSetting, 0) > 0;
}

std::map<std::string, std::string> ShardRules::SettingsOf(size_t replicas, size_t shards_max) {
  return {{std::string(kReplicasSetting), std::to_string(replicas)},
          {std::string(kShardsSetting), std::to_string(shards_max)}};
}

bool HasSlots(const Topology& topology, ShardId shard) {
  return CountSlots(topology.slots, shard) > 0 || CountSlots(topology.friend_slots, shard) > 0;
}

ShardId NextShardId(const Topology& topology) {
  DCHECK(!topology.shards.empty());
  return static_cast<ShardId>(
      std::max<size_t>(NumberIn(topology, kMadeSetting, 0), topology.shards.back().id + size_t{1}));
}

std::string SingleShardWarning(const Topology& topology, SinceContact since_contact_ms) {
  if (!HasNodesForAnother(topology, since_contact_ms)) return {};
  if (HasReplacement(topology, since_contact_ms))
    return "The cluster has one node more than intended, and takes it for a replacement. Remove "
           "the "
           "old node with `cluster remove`, or add a shard with `cluster apply` or `cluster set "
           "--nodes 0`";
  const std::string commands = SplitObstacles(topology);
  if (commands.empty()) return {};
  return fmt::format(
      "The cluster has nodes for a second shard, but does not split, because clients send commands "
      "that a second shard would refuse: {}. Fix them and run CONFIG RESETSTAT, or choose the "
      "number of shards with `cluster set --shards` or `cluster apply`",
      commands);
}

bool ChooseOutgoingShards(Topology& next, SinceContact since_contact_ms) {
  return GiveUpEmpty(next, since_contact_ms) || Reprieve(next, since_contact_ms) ||
         Shrink(next, since_contact_ms);
}

bool PlanShards(Topology& next, SinceContact since_contact_ms, PlanState& state) {
  if (next.shards.empty()) return false;
  if (ChooseOutgoingShards(next, since_contact_ms)) {
    Log(LogLevel::kNotice, "Keeping {} of {} shards; the slots of any others will be migrated",
        Staying(next), next.shards.size());
    return true;
  }
  const bool has_removed = RemoveEmpty(next, state);
  ShardId coming = ComingShard(next, since_contact_ms);
  if (FreeNodes(next, coming, since_contact_ms) || has_removed) return true;
  if (PlaceStandbys(next, since_contact_ms)) return true;
  if (state.is_growing && std::ranges::count(next.nodes, coming, &TopologyNode::shard) == 0)
    coming = kNoShard;
  const bool are_served = std::ranges::count(next.shards, kNoNode, &TopologyShard::primary) == 0;
  for (size_t step = 0; step < kGrowthStepsMax; ++step) {
    const Placing placing = PlaceNodes(
        next, since_contact_ms,
        {.coming = coming, .further_replicas = WantsFurtherReplicas(next, since_contact_ms, state)},
        state.rotation);
    if (placing != Placing::kMoved) {
      const bool is_due = placing == Placing::kRests && coming != kNoShard && are_served;
      if (!is_due || !MakeShard(next, coming, since_contact_ms)) return step > 0;
      coming = ComingShard(next, since_contact_ms);
    }
    if (coming == kNoShard) break;
  }
  return true;
}

}  // namespace cloakroom
