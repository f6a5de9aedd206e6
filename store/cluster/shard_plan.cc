#include "store/cluster/shard_plan.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "store/base/log.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr TimeMs kAliveMs = 3000;
constexpr TimeMs kLostMs = 60'000;
/// How many shards the cluster has had. Each id is used once.
constexpr std::string_view kMadeSetting = "shards-made";

size_t NumberIn(const Topology& topology, std::string_view name, size_t otherwise) {
  const auto found = topology.settings.find(std::string(name));
  int64_t number = 0;
  if (found == topology.settings.end() || !ParseInteger(found->second, number) || number < 0)
    return otherwise;
  return static_cast<size_t>(number);
}

/// Whether the node can have a copy that counts.
bool Serves(const TopologyNode& node) { return !node.witness && !node.leaves && !node.delayed; }

/// Whether a node could not read a topology with several shards.
bool HasOldNode(const Topology& topology) {
  return std::any_of(topology.nodes.begin(), topology.nodes.end(),
                     [](const TopologyNode& node) { return node.build < 1; });
}

/// Decides about the shards of one topology.
class Planner {
 public:
  Planner(Topology& next, SilenceOf silent_ms)
      : next_(next), silent_ms_(silent_ms), rules_(ShardRules::Of(next)) {}

  bool Plan() {
    if (HasOldNode(next_)) return false;
    return RemoveEmpty() || Reprieve() || Shrink() || Found() || Grow() || LendReplica();
  }

 private:
  [[nodiscard]] bool IsHeard(NodeId node, TimeMs within_ms) const {
    return silent_ms_(node).value_or(INT64_MAX) < within_ms;
  }
  [[nodiscard]] size_t Staying() const {
    return static_cast<size_t>(std::count_if(next_.shards.begin(), next_.shards.end(),
                                             [](const auto& shard) { return !shard.leaves; }));
  }
  /// The nodes of a shard that stay and are not lost.
  [[nodiscard]] std::vector<const TopologyNode*> NodesOf(const TopologyShard& shard) const {
    std::vector<const TopologyNode*> nodes;
    for (const ShardCopy& copy : shard.copies) {
      const TopologyNode* const node = next_.Find(copy.node);
      const bool is_meant = node->shard == kNoShard || node->shard == shard.id;
      if (Serves(*node) && is_meant && IsHeard(node->id, kLostMs)) nodes.push_back(node);
    }
    return nodes;
  }

  /// Whether a shard has slots, or is about to get some.
  [[nodiscard]] bool IsUsed(ShardId id) const {
    return std::any_of(next_.slots.begin(), next_.slots.end(),
                       [id](const SlotRange& range) { return range.shard == id; }) ||
           std::any_of(next_.shards.begin(), next_.shards.end(),
                       [id](const TopologyShard& other) { return other.transfer.to == id; });
  }

  /// Removes a shard that has handed over all its slots.
  bool RemoveEmpty() {
    for (const TopologyShard& shard : next_.shards) {
      const ShardId id = shard.id;
      if (!shard.leaves || IsUsed(id)) continue;
      for (TopologyNode& node : next_.nodes)
        if (node.shard == id) node.shard = kNoShard;
      Log(LogLevel::kNotice, "Shard {} has no slots any more, and is removed", id);
      std::erase_if(next_.shards, [id](const TopologyShard& each) { return each.id == id; });
      return true;
    }
    return false;
  }

  /// Lets a leaving shard stay if no other can take its slots. An empty shard gets slots only with
  /// all its copies, and it may be waiting for the nodes of the leaving one. The empty shards
  /// leave.
  bool Reprieve() {
    const bool is_stuck =
        std::none_of(next_.shards.begin(), next_.shards.end(), [this](const TopologyShard& shard) {
          return !shard.leaves && (IsUsed(shard.id) || NodesOf(shard).size() >= rules_.copies());
        });
    if (!is_stuck || Staying() == next_.shards.size()) return false;
    for (TopologyShard& shard : next_.shards) shard.leaves = !IsUsed(shard.id);
    Log(LogLevel::kNotice, "The shards without slots lack nodes: they leave, and the others stay");
    return true;
  }

  /// Has a shard leave if there are too few nodes for all.
  bool Shrink() {
    const size_t staying = Staying();
    if (staying != next_.shards.size() || staying < 2) return false;
    const auto nodes =
        static_cast<size_t>(std::count_if(next_.nodes.begin(), next_.nodes.end(), Serves));
    const bool too_many = rules_.shards_max != 0 && staying > rules_.shards_max;
    if (nodes >= staying * rules_.copies() && !too_many) return false;
    TopologyShard* fewest = nullptr;
    for (TopologyShard& shard : next_.shards)
      if (fewest == nullptr || NodesOf(shard).size() <= NodesOf(*fewest).size()) fewest = &shard;
    Log(LogLevel::kNotice, "There are too many shards for {} nodes: shard {} hands over its slots",
        nodes, fewest->id);
    return fewest->leaves = true;
  }

  /// Makes the shard for which nodes were set aside, once they are free.
  bool Found() {
    std::vector<TopologyNode*> members;
    for (TopologyNode& node : next_.nodes)
      if (node.shard != kNoShard && next_.FindShard(node.shard) == nullptr)
        members.push_back(&node);
    if (members.empty()) return false;
    const bool are_there =
        members.size() >= rules_.copies() &&
        std::all_of(members.begin(), members.end(), [this](const TopologyNode* node) {
          return Serves(*node) && IsHeard(node->id, kLostMs);
        });
    if (!are_there) {
      for (TopologyNode* const node : members) node->shard = kNoShard;
      return true;
    }
    const bool are_free =
        std::all_of(members.begin(), members.end(), [this](const TopologyNode* node) {
          return next_.ShardWith(node->id) == nullptr && IsHeard(node->id, kAliveMs);
        });
    if (!are_free) return false;
    TopologyShard shard{.id = members.front()->shard,
                        .epoch = FirstEpochOf(members.front()->shard)};
    for (const TopologyNode* const node : members) shard.copies.push_back({.node = node->id});
    Log(LogLevel::kNotice, "Shard {} is made, with {} copies", shard.id, shard.copies.size());
    next_.settings[std::string(kMadeSetting)] = std::to_string(shard.id + 1);
    next_.shards.push_back(std::move(shard));
    return true;
  }

  /// Sets nodes aside for a new shard.
  bool Grow() {
    if (!HasNodesForAnotherShard(next_, silent_ms_)) return false;
    // Each shard keeps its primary, and the replicas that are best for it.
    std::set<NodeId> kept;
    for (const TopologyShard& shard : next_.shards) {
      if (shard.primary == kNoNode || shard.copies.size() < rules_.copies()) return false;
      kept.insert(shard.primary);
      for (size_t count = 1; count < rules_.copies(); ++count) {
        const NodeId best = BestReplica(shard, kept);
        if (best == kNoNode) return false;
        kept.insert(best);
      }
    }
    std::vector<TopologyNode*> others;
    for (TopologyNode& node : next_.nodes)
      if (Serves(node) && !kept.contains(node.id) && IsHeard(node.id, kAliveMs))
        others.push_back(&node);
    if (others.size() < rules_.copies()) return false;
    const auto id = static_cast<ShardId>(
        std::max<size_t>(NumberIn(next_, kMadeSetting, 0), next_.shards.back().id + size_t{1}));
    std::set<std::string> hosts;
    size_t chosen = 0;
    for (const bool apart : {true, false}) {
      for (TopologyNode* const node : others) {
        if (chosen == rules_.copies() || node->shard == id) continue;
        if (!hosts.insert(node->host).second && apart) continue;
        node->shard = id;
        ++chosen;
      }
    }
    return chosen > 0;  // the nodes may be set aside already, and not be free yet
  }

  /// The replica that a shard should keep beside those in `kept`: if possible one on another host
  /// than the primary, and one in step.
  [[nodiscard]] NodeId BestReplica(const TopologyShard& shard, const std::set<NodeId>& kept) const {
    NodeId best = kNoNode;
    int best_score = -1;
    for (const ShardCopy& copy : shard.copies) {
      const TopologyNode& node = *next_.Find(copy.node);
      if (kept.contains(copy.node) || !Serves(node) || !IsHeard(node.id, kLostMs)) continue;
      const bool apart = node.host != next_.Find(shard.primary)->host;
      const int score = (apart ? 2 : 0) + (copy.in_step ? 1 : 0);
      if (score <= best_score) continue;
      best = copy.node;
      best_score = score;
    }
    return best;
  }

  /// Gives a replica of a shard that has more than it needs to one that lacks some.
  bool LendReplica() {
    const TopologyShard* needy = nullptr;
    for (const TopologyShard& shard : next_.shards)
      if (!shard.leaves && shard.primary != kNoNode && NodesOf(shard).size() < rules_.copies())
        needy = &shard;
    if (needy == nullptr) return false;
    for (const TopologyNode& node : next_.nodes)  // a free node is better, and one may be under way
      if (Serves(node) && next_.ShardWith(node.id) == nullptr && IsHeard(node.id, kAliveMs))
        return false;
    for (const TopologyNode& node : next_.nodes) {
      const TopologyShard* const has = next_.ShardWith(node.id);
      if (node.shard == needy->id && has != nullptr && has != needy) return false;
    }
    for (const TopologyShard& shard : next_.shards) {
      if (NodesOf(shard).size() <= rules_.copies() || shard.primary == kNoNode) continue;
      std::set<NodeId> kept = {shard.primary};
      while (kept.size() < rules_.copies()) kept.insert(BestReplica(shard, kept));
      const NodeId lent = BestReplica(shard, kept);
      for (TopologyNode& node : next_.nodes) {
        if (node.id != lent) continue;
        node.shard = needy->id;
        return true;
      }
    }
    return false;
  }

  Topology& next_;
  const SilenceOf silent_ms_;
  const ShardRules rules_;
};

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

bool HasNodesForAnotherShard(const Topology& topology, SilenceOf silent_ms) {
  const ShardRules rules = ShardRules::Of(topology);
  const size_t shards = topology.shards.size();
  const bool any_leaves = std::any_of(topology.shards.begin(), topology.shards.end(),
                                      [](const TopologyShard& shard) { return shard.leaves; });
  if (any_leaves || HasOldNode(topology) || (rules.shards_max != 0 && shards >= rules.shards_max))
    return false;
  const auto nodes = static_cast<size_t>(
      std::count_if(topology.nodes.begin(), topology.nodes.end(), [&](const TopologyNode& node) {
        return Serves(node) && silent_ms(node.id).value_or(INT64_MAX) < kAliveMs;
      }));
  return nodes >= (shards + 1) * rules.copies();
}

bool PlanShards(Topology& next, SilenceOf silent_ms) { return Planner(next, silent_ms).Plan(); }

}  // namespace cloakroom
