#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "store/base/hash.h"
#include "store/cluster/failover/membership.h"
#include "store/cluster/failover/placement_warnings.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/failover/votes.h"
#include "tests/support/seeded_random.h"

namespace cloakroom {

/// A cluster that is only its topology. In a random order, the deciding voter plans, primaries
/// follow the plan, replicas catch up, and slots move.
class ModelCluster {
 public:
  explicit ModelCluster(size_t replicas = 1, size_t shards_max = 0, uint64_t seed = 1)
      : random(seed) {
    topology.cluster = topology.version = topology.list = 1;
    topology.settings = ShardRules::SettingsOf(replicas, shards_max);
  }

  /// Has a node join. The first one founds the cluster.
  NodeId Join(std::string host, std::string zone = {}) {
    const NodeId id = random.Next() | 1;
    EXPECT_TRUE(EnterNode(
        topology, {.id = id, .host = std::move(host), .link_port = 7000, .zone = std::move(zone)}));
    if (topology.nodes.size() > 1) return id;
    topology.voters = topology.voters_before = {id};
    topology.shards = {
        {.id = 0, .primary = id, .run = 1, .replicas = {{.node = id, .in_sync = true}}}};
    topology.slots = {{0, kSlotCount - 1, 0}};
    return id;
  }
  /// Has a node join on each machine, which is a letter. Each waits until the cluster rests.
  void Grow(std::string_view machines) {
    for (const char machine : machines) {
      Join({machine});
      Settle();
    }
  }

  /// Runs until nothing changes any more. Returns how many changes there were.
  size_t Settle() {
    size_t changes = 0;
    for (bool any = true; any && changes < kChangesMax; changes += any ? 1 : 0) {
      const size_t actors = 2 + 3 * topology.shards.size();
      const size_t first = random.Below(actors);
      any = false;
      for (size_t i = 0; i < actors && !any; ++i) any = Act((first + i) % actors);
      Check();
    }
    EXPECT_LT(changes, kChangesMax) << "the cluster does not come to rest: " << Text();
    return changes;
  }

  [[nodiscard]] TopologyNode& node(NodeId id) {
    return *std::ranges::find(topology.nodes, id, &TopologyNode::id);
  }
  [[nodiscard]] NodeId ReplicaOf(size_t shard) const {
    return SuccessorsOf(topology, topology.shards[shard]).at(0);
  }
  [[nodiscard]] std::optional<TimeMs> SilentMs(NodeId id) const {
    const auto found = silent_ms.find(id);
    return found == silent_ms.end() ? 0 : found->second;
  }
  [[nodiscard]] std::vector<std::string> Warnings() const {
    auto [all, of_replicas] = ReviewPlacement(topology, [this](NodeId id) { return SilentMs(id); });
    all.insert(all.end(), of_replicas.begin(), of_replicas.end());
    return all;
  }
  /// The machines of each shard, sorted: "ab ac".
  [[nodiscard]] std::string Text() const {
    std::vector<std::string> shards;
    for (const TopologyShard& shard : topology.shards) {
      std::string& hosts = shards.emplace_back();
      for (const ShardReplica& replica : shard.replicas) hosts += topology.Find(replica.node)->host;
      std::ranges::sort(hosts);
    }
    std::ranges::sort(shards);
    std::string text;
    for (const std::string& hosts : shards) text += (text.empty() ? "" : " ") + hosts;
    return text;
  }
  [[nodiscard]] std::string VotersText() const {
    std::string hosts;
    for (const NodeId voter : topology.voters) hosts += topology.Find(voter)->host;
    std::ranges::sort(hosts);
    return hosts;
  }

  SeededRandom random;
  Topology topology;
  std::map<NodeId, TimeMs> silent_ms;  // of the nodes that are dead
  bool slots_move = true;
  size_t risks = 0;  // how often a shard has given up a living replica that it needed

 private:
  static constexpr size_t kChangesMax = 1000;

  void Check() {
    const Result<void> valid = CheckTopology(topology);
    EXPECT_TRUE(valid) << valid.error().message;
  }

  bool Act(size_t actor) {
    if (actor == 0)
      return std::exchange(topology.voters_before, topology.voters) != topology.voters;
    if (actor == 1) return Decide();
    TopologyShard& shard = topology.shards[(actor - 2) / 3];
    if (actor % 3 == 0) return MoveSlots(shard);
    if (shard.primary == kNoNode || silent_ms.contains(shard.primary)) return FailOver(shard);
    return actor % 3 == 1 ? Lead(shard) : CatchUp(shard);
  }

  bool Decide() {
    const auto silence = [this](NodeId id) { return SilentMs(id); };
    const auto self = std::ranges::find_if(topology.voters, [&](NodeId voter) {
      return !silent_ms.contains(voter) && DecidesForAll(topology, voter, silence);
    });
    if (self == topology.voters.end()) return false;
    const bool planned = PlanShards(topology, silence, state_);
    const bool removed = RemoveLeftNodes(topology);
    return MendVoters(topology, *self, silence) || planned || removed;
  }

  bool FailOver(TopologyShard& shard) {
    const bool is_new = shard.epoch == FirstEpochOf(shard.id) && shard.primary == kNoNode;
    const auto heir = std::ranges::find_if(shard.replicas, [&](const ShardReplica& replica) {
      return (replica.in_sync || is_new) && !silent_ms.contains(replica.node);
    });
    const bool found = heir != shard.replicas.end();
    if (!found && shard.primary == kNoNode) return false;
    ++shard.epoch;
    shard.primary = found ? heir->node : kNoNode;
    shard.run = found ? 1 : 0;
    if (found) heir->in_sync = true;
    return true;
  }

  [[nodiscard]] size_t InStep(const TopologyShard& shard) const {
    return static_cast<size_t>(
        std::ranges::count_if(shard.replicas, [this](const ShardReplica& replica) {
          return replica.in_sync && !silent_ms.contains(replica.node);
        }));
  }

  bool Lead(TopologyShard& shard) {
    const auto silence = [this](NodeId id) { return SilentMs(id); };
    const std::vector<NodeId> released = ReleasedReplicas(topology, shard, silence);
    if (HasNode(released, shard.primary)) {
      shard.primary = SuccessorsOf(topology, shard).at(0);
      return true;
    }
    const size_t before = InStep(shard);
    std::erase_if(shard.replicas,
                  [&](const auto& replica) { return HasNode(released, replica.node); });
    if (InStep(shard) < std::min(before, ShardRules::Of(topology).replication_factor())) {
      ++risks;
      for (const TopologyShard& other : topology.shards)
        EXPECT_TRUE(&other == &shard || !silent_ms.empty() ||
                    InStep(other) >= ShardRules::Of(topology).replication_factor())
            << "two shards are at risk";
    }
    return AddReplicas(topology, shard, 1, silence) || !released.empty();
  }

  bool CatchUp(TopologyShard& shard) {
    return std::ranges::any_of(shard.replicas, [this](ShardReplica& replica) {
      const bool follows = !silent_ms.contains(replica.node) && !node(replica.node).delayed;
      return std::exchange(replica.in_sync, follows) != follows;
    });
  }

  /// Each shard that stays gets a slot, and one that leaves gives all away.
  bool MoveSlots(const TopologyShard& to) {
    if (!slots_move || to.leaves || to.primary == kNoNode) return false;
    if (!HasSlots(topology, to.id)) {
      if (InStep(to) < ShardRules::Of(topology).replication_factor()) return false;
      const uint16_t slot = topology.slots.front().last--;
      topology.slots.insert(topology.slots.begin() + 1, {slot, slot, to.id});
      return true;
    }
    return std::ranges::any_of(topology.slots, [&](SlotRange& range) {
      const TopologyShard& from = *topology.FindShard(range.shard);
      if (!from.leaves || from.primary == kNoNode) return false;
      range.shard = to.id;
      return true;
    });
  }

  PlanState state_;
};

}  // namespace cloakroom
