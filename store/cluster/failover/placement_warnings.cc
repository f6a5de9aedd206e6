#include "store/cluster/failover/placement_warnings.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "store/base/format.h"
#include "store/cluster/failover/placement.h"
#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {
namespace {

// The minimum number of failure domains. With fewer, one would hold a majority of the votes.
constexpr size_t kApartMin = 3;
constexpr size_t kShardsNamedMax = 8;

/// A failure domain: a machine or a zone.
struct Domain {
  std::string name;
  size_t nodes = 0;  // nodes that can hold a replica
  size_t votes = 0;
  std::vector<ShardId> crowded{};  // shards with too many replicas in this domain
};
using Domains = std::map<uint64_t, Domain>;

/// Collects the warnings for either machines or zones.
class Review {
 public:
  Review(const Topology& topology, SinceContact since_contact_ms, bool of_zones)
      : topology_(topology),
        since_contact_ms_(since_contact_ms),
        of_zones_(of_zones),
        kind_(of_zones ? "zone" : "machine"),
        replicas_(ShardRules::Of(topology).replication_factor()) {
    for (const TopologyNode& node : topology.nodes) {
      if (!Counts(node)) continue;
      Domain& domain = domains_[KeyOf(node)];
      domain.name = of_zones ? node.zone : node.link_address().host;
      if (Serves(node)) ++domain.nodes;
      if (HasNode(topology.voters, node.id)) ++domain.votes;
    }
  }

  void Warn(PlacementWarnings& warnings) {
    if (std::ranges::all_of(domains_, [this](const auto& each) {
          return each.second.name.empty() || each.second.name == FirstName();
        }))
      return;
    WarnOfVotes(warnings.of_votes);
    WarnOfReplicas(warnings.of_replicas);
  }

 private:
  [[nodiscard]] bool Counts(const TopologyNode& node) const {
    return !node.leaves && !node.standby && !IsLost(since_contact_ms_(node.id));
  }
  [[nodiscard]] uint64_t KeyOf(const TopologyNode& node) const {
    return of_zones_ ? PlaceOf(node).zone : PlaceOf(node).machine;
  }
  [[nodiscard]] std::string_view FirstName() const {
    for (const auto& [key, domain] : domains_)
      if (!domain.name.empty()) return domain.name;
    return {};
  }

  void WarnOfVotes(std::vector<std::string>& warnings) const {
    const size_t voters = topology_.voters.size();
    if (voters == 1 || domains_.size() >= kApartMin) return;
    for (const auto& [key, domain] : domains_) {
      if (2 * domain.votes <= voters || domain.name.empty()) continue;
      std::string& text = warnings.emplace_back();
      AppendFormat(text, "The {} {} has {} of {} votes, so the cluster stops if it fails. ", kind_,
                   domain.name, domain.votes, voters);
      AppendFormat(text, "Add a node or a witness {} a third {}", of_zones_ ? "in" : "on", kind_);
    }
  }

  /// Warns if a machine has several replicas of a shard, or a zone has all of them.
  void WarnOfReplicas(std::vector<std::string>& warnings) {
    const size_t apart = of_zones_ ? std::min<size_t>(replicas_, 2) : replicas_;
    size_t shards = 0;
    for (const TopologyShard& shard : topology_.shards) {
      if (shard.leaves) continue;
      ++shards;
      std::map<uint64_t, size_t> counts;
      for (const ShardReplica& replica : shard.replicas)
        if (const TopologyNode& node = *topology_.Find(replica.node); Serves(node) && Counts(node))
          ++counts[KeyOf(node)];
      for (const auto& [key, count] : counts)
        if (count > 1 && counts.size() < apart) domains_[key].crowded.push_back(shard.id);
    }
    size_t usable = 0;  // the number of nodes usable at one replica per shard and domain
    for (const auto& [key, domain] : domains_) usable += std::min(domain.nodes, shards);
    const bool can_spread = usable >= shards * apart;
    if (can_spread && MayMoveSlots(topology_)) return;
    for (const auto& [key, domain] : domains_) {
      if (domain.crowded.empty() || domain.name.empty()) continue;
      std::string& text = warnings.emplace_back();
      AppendFormat(text, "The {} {} has {} replicas of shard", kind_, domain.name,
                   of_zones_ || replicas_ == 2 ? "all" : "several");
      for (size_t i = 0; i < std::min(domain.crowded.size(), kShardsNamedMax); ++i)
        AppendFormat(text, "{} {}", i == 0 ? "" : ",", domain.crowded[i]);
      if (domain.crowded.size() > kShardsNamedMax) text += " and others";
      text += ", which would be lost together. ";
      if (can_spread)
        text += "Run `cluster rebalance` to fix this";
      else
        AppendFormat(text, "Add nodes {} another {}", of_zones_ ? "in" : "on", kind_);
    }
  }

  const Topology& topology_;
  const SinceContact since_contact_ms_;
  const bool of_zones_;
  const std::string_view kind_;
  const size_t replicas_;
  Domains domains_;
};

/// Warns if drained or dedicated shards hold a majority of the voters. Operators drain a shard to
/// stop its nodes, and dedicate a shard so that logins do not depend on it.
void WarnOfDrained(const Topology& topology, SinceContact since_contact_ms, bool or_dedicated,
                   std::vector<std::string>& warnings) {
  std::vector<NodeId> drained;
  for (const TopologyShard& shard : topology.shards)
    for (const ShardReplica& replica : shard.replicas)
      if (shard.weight == 0 || (or_dedicated && shard.dedicated)) drained.push_back(replica.node);
  if (!IsQuorum(drained, topology.voters)) return;
  const auto others = std::ranges::count_if(topology.nodes, [&](const TopologyNode& node) {
    return !node.leaves && !node.standby && !IsUnreachable(since_contact_ms(node.id)) &&
           !HasNode(drained, node.id);
  });
  const bool can_move = static_cast<size_t>(others) >= std::min<size_t>(topology.voters.size(), 2);
  const bool all_vote = std::ranges::none_of(topology.voters, [&](NodeId voter) {
    return IsUnreachable(since_contact_ms(voter)) && !IsLost(since_contact_ms(voter));
  });
  if (can_move && all_vote) return;
  warnings.push_back(fmt::format(
      "The nodes of {} shards have a majority of the votes, so the cluster stops if they all do. "
      "Keep them running until other nodes, or a witness, have taken the votes",
      or_dedicated ? "dedicated or drained" : "drained"));
}

}  // namespace

std::string SizeWarning(const Topology& topology) {
  if (topology.nodes.size() <= kTestedNodesMax) return {};
  return fmt::format(
      "The cluster has {} nodes, and the largest tested cluster has {}. Failovers may take longer. "
      "Use fewer nodes with more memory",
      topology.nodes.size(), kTestedNodesMax);
}

PlacementWarnings ReviewPlacement(const Topology& topology, SinceContact since_contact_ms) {
  PlacementWarnings warnings;
  for (const bool of_zones : {false, true})
    Review(topology, since_contact_ms, of_zones).Warn(warnings);
  WarnOfDrained(topology, since_contact_ms,
                std::ranges::any_of(topology.shards, &TopologyShard::dedicated), warnings.of_votes);
  return warnings;
}

}  // namespace cloakroom
