#include "store/merge/promotion_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "store/base/format.h"
#include "store/base/inject_bug.h"
#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/topology/recovery_settings.h"
#include "store/merge/merge_plan.h"

namespace cloakroom {
namespace {

/// The standbys' sources, of which only the newest of each shard has a state, because a shard gets
/// one primary. A state without an origin is too early to show which slots it has.
std::vector<MergeSource> SourcesOf(std::span<const StandbyState> standbys) {
  std::vector<MergeSource> sources;
  sources.reserve(standbys.size());
  std::map<ShardId, MergeSource*> newest;
  for (const StandbyState& standby : standbys) {
    MergeSource& source = sources.emplace_back(standby.source);
    source.has_state = false;
    if (source.origin && source.origin->topology.cluster != source.vote->topology.cluster)
      source.origin = nullptr;
    if (!standby.source.has_state || source.origin == nullptr) continue;
    MergeSource*& best = newest[ShardOfEpoch(source.end.epoch)];
    if (best == nullptr || std::pair(source.end.epoch, source.end.sequence) >
                               std::pair(best->end.epoch, best->end.sequence))
      best = &source;
  }
  for (const auto& [shard, source] : newest) source->has_state = true;
  return sources;
}

Result<void> CheckComplete(const MergePlan& merge) {
  for (const auto& [shard, slots] : merge.missing)
    if (slots.any() && !InjectBug(Bug::kPromotesWithoutSlots))
      return Fail(Code::kUnavailable, "no standby has a complete copy of {} slots of shard {}",
                  CountSlotNumbers(slots), shard);
  return {};
}

std::vector<SlotSpan> SpansOfSlots(const SlotSet& slots) {
  std::vector<SlotSpan> spans;
  for (uint32_t slot = 0; slot < kAllSlotCount; ++slot) {
    if (!slots[slot]) continue;
    if (spans.empty() || spans.back().last + 1U != slot)
      spans.push_back({.first = static_cast<uint16_t>(slot)});
    spans.back().last = static_cast<uint16_t>(slot);
  }
  return spans;
}

/// The shard that a standby is to lead. An ordinary election appoints it, so it may restart first.
TopologyShard ShardOfPart(const Topology& old, const MergePart& part) {
  TopologyShard shard{.id = part.shard,
                      .epoch = part.source->end.epoch,
                      .replicas = {{.node = part.source->node, .in_sync = true}}};
  if (const TopologyShard* const before = old.FindShard(part.shard)) {
    shard.epoch = std::max(shard.epoch, before->epoch);
    shard.weight = before->weight;
    shard.dedicated = before->dedicated;
  }
  shard.epoch += kRecoveredEpochs;
  return shard;
}

Topology TopologyOfMerge(const MergePlan& merge, std::span<const MergeSource> sources,
                         int64_t id_margin) {
  const Topology& old = *merge.newest;
  Topology first = old;
  first.nodes.clear();
  for (const MergeSource& source : sources) {
    // The cluster may have removed a standby that still has the best copy of some slots.
    const TopologyNode* const listed = old.Find(source.node);
    TopologyNode& node =
        first.nodes.emplace_back(listed ? *listed : *source.vote->topology.Find(source.node));
    node.standby = node.delayed = node.leaves = false;
    node.shard = kNoShard;
  }
  std::ranges::sort(first.nodes, {}, &TopologyNode::id);
  first.shards.clear();
  for (const MergePart& part : merge.parts) {
    first.shards.push_back(ShardOfPart(old, part));
    AssignSlots(first, SpansOfSlots(part.slots), part.shard);
    SetIdSkip(
        first, part.shard,
        IdSkip{id_margin, merge.parts.size() > 1 ||
                              DueIdSkip(old, part.shard).value_or(IdSkip()).needs_table_check});
  }
  std::ranges::sort(first.shards, {}, &TopologyShard::id);
  first.voters = first.voters_before = {first.shards.front().replicas.front().node};
  // Under the old rules, the cluster would dissolve shards to get replicas for the others.
  first.settings.try_emplace(std::string(ShardRules::kOldShardsSetting),
                             std::to_string(ShardRules::Of(old).shards_max));
  std::erase_if(first.settings,
                [](const auto& each) { return each.first.starts_with(kStandbyCompleteSetting); });
  for (const auto& [name, value] : ShardRules::SettingsOf(0, first.shards.size()))
    first.settings[name] = value;
  first.settings.erase(std::string(ShardRules::kNodesSetting));
  SetPromotedFrom(first, old.cluster);
  return first;
}

/// How much older than `own` the outdated slots of its part may be. A sender keeps the slots that
/// it has handed over until the receiver's standby has them, but they get no further writes.
TimeMs ExtraLagMs(const MergePlan& merge, const MergePart& part, const StandbyState& own,
                  std::span<const StandbyState> standbys) {
  TimeMs extra_ms = 0;
  for (const TopologyShard& owner : merge.newest->shards) {
    if ((SlotsOwnedBy(*merge.newest, owner.id) & part.outdated).none()) continue;
    const auto its = std::ranges::find_if(standbys, [&owner](const StandbyState& each) {
      return each.source.has_state && ShardOfEpoch(each.source.end.epoch) == owner.id;
    });
    extra_ms =
        std::max(extra_ms, its == standbys.end() ? kStandbyWaitMaxMs : its->lag_ms - own.lag_ms);
  }
  return extra_ms;
}

std::string LossOfPart(const Topology& first, const MergePlan& merge, const MergePart& part,
                       std::span<const StandbyState> standbys) {
  const StandbyState& own = *std::ranges::find(
      standbys, part.source->node, [](const StandbyState& each) { return each.source.node; });
  const TimeMs extra_ms = ExtraLagMs(merge, part, own, standbys);
  const TopologyNode& node = *first.Find(own.source.node);
  return fmt::format("shard {}: {}:{} has all writes up to {}, which was {:.1f} s ago\n",
                     part.shard, node.host, node.port, UtcText(own.source.wall_ms() - extra_ms),
                     static_cast<double>(own.lag_ms + extra_ms) / 1000);
}

}  // namespace

Result<PromotionPlan> PlanPromotion(std::span<const StandbyState> standbys, int64_t id_margin) {
  const std::vector<MergeSource> sources = SourcesOf(standbys);
  const Result<MergePlan> merge = PlanMerge(sources, WithoutTopology::kNewerSource);
  if (!merge) return Fail(Code::kUnavailable, "no standby has a complete copy of any slot");
  TRY_VOID(CheckComplete(*merge));
  PromotionPlan plan{.first = TopologyOfMerge(*merge, sources, id_margin), .losses = {}};
  for (const TopologyShard& shard : plan.first.shards)
    plan.losses +=
        LossOfPart(plan.first, *merge,
                   *std::ranges::find(merge->parts, shard.id, &MergePart::shard), standbys);
  plan.losses += "later writes may be lost, including logouts, revocations and blocks\n";
  return plan;
}

}  // namespace cloakroom
