#include "store/cluster/failover/membership.h"

#include <algorithm>
#include <map>
#include <utility>

#include "store/base/check.h"
#include "store/base/log.h"
#include "store/cluster/failover/placement.h"
#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {
namespace {

/// Whether a node must give up its replica of `shard`.
bool Goes(const TopologyNode& node, const TopologyShard& shard) {
  return node.leaves || (node.shard != kNoShard && node.shard != shard.id);
}

/// Counts the remaining nodes that have a usable replica of `shard`, or can get one immediately.
///   hurries  whether an operator is waiting, so that unreachable nodes do not count
size_t ReplicasInSight(const Topology& topology, const TopologyShard& shard,
                       SinceContact since_contact_ms, bool hurries) {
  return static_cast<size_t>(std::ranges::count_if(topology.nodes, [&](const TopologyNode& node) {
    if (!Serves(node) || Goes(node, shard)) return false;
    if (std::ranges::binary_search(shard.replicas, node.id, {}, &ShardReplica::node))
      return !(hurries ? IsUnreachable : IsLost)(since_contact_ms(node.id));
    const bool may_come = node.shard == shard.id || topology.shards.size() == 1;
    return may_come && topology.ShardWith(node.id) == nullptr &&
           !IsUnreachable(since_contact_ms(node.id));
  }));
}

/// Removes a lost standby whose address a live node has taken, as after the loss of its disk. A
/// free standby inherits its shard. Standbys that have only swapped their addresses keep theirs.
bool ReplaceStandby(Topology& next, SinceContact since_contact_ms) {
  for (TopologyNode& old : next.nodes) {
    if (!old.standby || old.leaves || !IsLost(since_contact_ms(old.id))) continue;
    for (TopologyNode& successor : next.nodes) {
      if (successor.link_address() != old.link_address() ||
          !IsAlive(since_contact_ms(successor.id)) ||
          (successor.standby && successor.shard != kNoShard))
        continue;
      Log(LogLevel::kNotice, "Removing standby {:016x}, because node {:016x} has its address",
          old.id, successor.id);
      if (successor.standby) successor.shard = old.shard;
      return old.leaves = true;
    }
  }
  return false;
}

}  // namespace

bool EnterNode(Topology& next, const TopologyNode& self) {
  DCHECK(self.id != kNoNode);
  const auto place =
      std::lower_bound(next.nodes.begin(), next.nodes.end(), self.id,
                       [](const TopologyNode& node, NodeId wanted) { return node.id < wanted; });
  if (place == next.nodes.end() || place->id != self.id) {
    next.nodes.insert(place, self);
    return true;
  }
  TopologyNode updated = self;
  updated.later = place->later;
  updated.shard = place->shard;
  if (*place == updated) return false;
  *place = std::move(updated);
  return true;
}

bool RemoveLeftNodes(Topology& next) {
  return std::erase_if(next.nodes, [&next](const TopologyNode& node) {
           return node.leaves && !HasNode(next.voters, node.id) &&
                  !HasNode(next.voters_before, node.id) && next.ShardWith(node.id) == nullptr;
         }) > 0;
}

bool PlaceStandbys(Topology& next, SinceContact since_contact_ms) {
  if (ReplaceStandby(next, since_contact_ms)) return true;
  std::vector<TopologyNode*> free;
  std::map<ShardId, TopologyNode*> assigned;
  for (TopologyNode& node : next.nodes) {
    if (!node.standby || node.leaves) continue;
    if (node.shard != kNoShard)
      assigned[node.shard] = &node;
    else if (IsAlive(since_contact_ms(node.id)) && next.ShardWith(node.id) == nullptr)
      free.push_back(&node);
  }
  if (free.empty()) return false;
  const auto assign = [&free](ShardId shard) {
    Log(LogLevel::kNotice, "Node {:016x} is the standby of shard {}", free.front()->id, shard);
    free.front()->shard = shard;
    return true;
  };
  std::vector<TopologyNode*> lost;
  for (const TopologyShard& shard : next.shards) {
    if (shard.leaves) continue;
    const auto its = assigned.find(shard.id);
    if (its == assigned.end()) return assign(shard.id);
    if (IsLost(since_contact_ms(its->second->id))) lost.push_back(its->second);
  }
  // After an outage of their network, standbys return one by one. If each replaced the next, all
  // would discard their data.
  if (lost.empty() || lost.size() > free.size()) return false;
  return assign(std::exchange(lost.front()->shard, kSpare));
}

bool AddReplicas(const Topology& topology, TopologyShard& shard, uint64_t newest,
                 SinceContact since_contact_ms) {
  const size_t before = shard.replicas.size();
  for (const TopologyNode& node : topology.nodes) {
    if (node.shard != shard.id || shard.leaves || node.leaves || node.witness) continue;
    if (topology.ShardWith(node.id) != nullptr || !IsAlive(since_contact_ms(node.id))) continue;
    // The new replica has none of the records acknowledged so far.
    shard.replicas.insert(
        std::ranges::lower_bound(shard.replicas, node.id, {}, &ShardReplica::node),
        {.node = node.id, .out_epoch = shard.epoch, .out_sequence = newest});
  }
  return shard.replicas.size() > before;
}

std::vector<NodeId> ReleasedReplicas(const Topology& topology, const TopologyShard& shard,
                                     SinceContact since_contact_ms) {
  const auto ready =
      static_cast<size_t>(std::ranges::count_if(shard.replicas, [&](const auto& replica) {
        return replica.in_sync && !Goes(*topology.Find(replica.node), shard) &&
               !IsUnreachable(since_contact_ms(replica.node));
      }));
  std::vector<NodeId> released;
  for (const ShardReplica& replica : shard.replicas) {
    const TopologyNode& node = *topology.Find(replica.node);
    if (!Goes(node, shard)) continue;
    size_t needed = ShardRules::Of(topology).replication_factor();
    // With several shards, a leaving node must be replaced, or else its shard is removed.
    if (!node.leaves || topology.shards.size() == 1)
      needed = std::clamp<size_t>(ReplicasInSight(topology, shard, since_contact_ms, node.leaves),
                                  1, needed);
    if (node.delayed || IsUnreachable(since_contact_ms(node.id)) ||
        (!shard.leaves && ready >= needed))
      released.push_back(node.id);
  }
  return released;
}

std::vector<NodeId> SuccessorsOf(const Topology& topology, const TopologyShard& shard) {
  std::vector<NodeId> successors;
  std::pair best(true, true);
  for (const ShardReplica& replica : shard.replicas) {
    const TopologyNode& node = *topology.Find(replica.node);
    const std::pair flaws(Goes(node, shard), node.no_failover);
    if (!replica.in_sync || replica.node == shard.primary || flaws > best) continue;
    if (std::exchange(best, flaws) != flaws) successors.clear();
    successors.push_back(replica.node);
  }
  return successors;
}

}  // namespace cloakroom
