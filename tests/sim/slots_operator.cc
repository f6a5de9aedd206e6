#include "tests/sim/slots_operator.h"

#include <algorithm>
#include <string>
#include <utility>

namespace cloakroom {
namespace {

bool IsStopped(const Topology& topology) {
  const auto found = topology.settings.find(std::string(kMovesSetting));
  return found != topology.settings.end() && found->second == "no";
}

bool HasSlots(const Topology& topology, ShardId shard) {
  return std::ranges::find(topology.slots, shard, &SlotRange::shard) != topology.slots.end();
}

}  // namespace

void SlotsOperator::Step() {
  if (stops_ ? cluster_.OneIn(500) : cluster_.HasTransfer() && cluster_.OneIn(4000)) {
    stops_ = !stops_;
    cluster_.Trace("moves are to {}", stops_ ? "stop" : "go on");
  }
  const std::vector<TopologyShard>& shards = cluster_.topology().shards;
  if (shards.size() < 2 || !cluster_.OneIn(3000)) return;
  const ShardId shard = shards[cluster_.random().Below(shards.size())].id;
  const uint64_t weight = cluster_.Chance(35) ? 0 : 200 + cluster_.random().Below(2800);
  weights_[shard] = static_cast<Weight>(weight);
  cluster_.Trace("shard {} is to have weight {}", shard, weight);
}

bool SlotsOperator::Change(Topology& next) const {
  bool changes = false;
  for (TopologyNode& node : next.nodes)
    if (removed_.contains(node.id) && !node.leaves) changes = node.leaves = true;
  const auto wanted = [this](const TopologyShard& shard) {
    const auto found = weights_.find(shard.id);
    return found == weights_.end() ? kWeightOne : found->second;
  };
  // Some shard must take the slots.
  const bool any = std::ranges::any_of(
      next.shards, [&](const TopologyShard& shard) { return !shard.leaves && wanted(shard) > 0; });
  for (TopologyShard& shard : next.shards) {
    const Weight weight = any ? wanted(shard) : kWeightOne;
    if (std::exchange(shard.weight, weight) != weight) changes = true;
  }
  if (IsStopped(next) == stops_) return changes;
  next.settings[std::string(kMovesSetting)] = stops_ ? "no" : "yes";
  return true;
}

void SlotsOperator::Watch(const Topology& before, const Topology& after) {
  if (IsStopped(before) && !IsStopped(after)) cluster_.Count(SlotsEvent::kResume);
  for (const TopologyShard& shard : before.shards)
    if (after.FindShard(shard.id) == nullptr) cluster_.Count(SlotsEvent::kShardLeft);
  for (const TopologyShard& shard : after.shards) {
    const TopologyShard* const old = before.FindShard(shard.id);
    if (old == nullptr) {
      if (shard.id != 0) cluster_.Count(SlotsEvent::kShardMade);
      continue;
    }
    if (shard.weight != old->weight && shard.weight > 0) cluster_.Count(SlotsEvent::kReweigh);
    if (shard.weight == 0 && HasSlots(before, shard.id) && !HasSlots(after, shard.id))
      cluster_.Count(SlotsEvent::kDrain);
    const SlotTransfer& transfer = old->transfer;
    if (transfer.to == kNoShard || transfer == shard.transfer) continue;
    const bool has_moved = after.OwnerOf(transfer.slots.front().first)->id != shard.id;
    if (has_moved) cluster_.Count(SlotsEvent::kMove);
    if (!has_moved && IsStopped(after)) cluster_.Count(SlotsEvent::kStop);
    cluster_.Trace("version {}: transfer {} of shard {} to {} {}, slots {} to {} and others",
                   after.version, transfer.number, shard.id, transfer.to,
                   has_moved ? "has succeeded" : "is given up", transfer.slots.front().first,
                   transfer.slots.front().last);
  }
}

}  // namespace cloakroom
