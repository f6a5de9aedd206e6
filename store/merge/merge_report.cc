#include "store/merge/merge_report.h"

#include <algorithm>
#include <ctime>

#include "store/base/format.h"
#include "store/merge/merge_dumps.h"

namespace cloakroom {
namespace {

/// Formats slots as "5 slots (0-3, 9)". Lists only the first ranges, since there may be hundreds.
std::string KeySlotsText(const SlotSet& slots) {
  constexpr size_t kRangesMax = 8;
  std::vector<std::string> ranges;
  for (size_t slot = 0; slot < kSlotCount; ++slot) {
    if (!slots[slot]) continue;
    const size_t first = slot;
    while (slot + 1 < kSlotCount && slots[slot + 1]) ++slot;
    ranges.push_back(first == slot ? std::to_string(slot) : fmt::format("{}-{}", first, slot));
  }
  if (const size_t count = ranges.size(); count > kRangesMax + 1) {
    ranges.resize(kRangesMax);
    ranges.push_back(fmt::format("and {} more ranges", count - kRangesMax));
  }
  return fmt::format("{} slots ({})", slots.count(), JoinText(ranges, ", "));
}

/// Formats a slot set with `text`. Lists friendship slots separately if they differ from key slots.
std::string SlotsText(const SlotSet& slots, std::string (*text)(const SlotSet&) = KeySlotsText) {
  const SlotSet keys = KeySlotsOf(slots);
  const SlotSet friends = FriendSlotsOf(slots);
  if (friends == keys || friends.none()) return text(keys);
  return fmt::format("{}the friendships of {}", keys.any() ? text(keys) + " and " : "",
                     text(friends));
}

std::string CountText(const SlotSet& slots) { return fmt::format("{} slots", slots.count()); }

std::string MissingText(const Topology& newest, ShardId id, const SlotSet& slots) {
  const TopologyShard* const shard = newest.FindShard(id);
  if (shard == nullptr) return fmt::format("missing: {}", SlotsText(slots));
  std::vector<std::string> nodes;
  nodes.reserve(shard->replicas.size());
  for (const ShardReplica& copy : shard->replicas)
    nodes.push_back(
        fmt::format("{}:{}", newest.Find(copy.node)->host, newest.Find(copy.node)->port));
  return fmt::format("missing: shard {}{}. Its nodes were {}", id,
                     slots.any() ? ", " + SlotsText(slots) : "", JoinText(nodes, ", "));
}

std::string EndText(const MergeSource& source) { return UtcText(source.wall_ms()); }

void ReportDumps(const MergePlan& plan, MergeReport& report) {
  SlotSet used;
  for (const MergePart& part : plan.parts) {
    const MergeSource& source = *part.source;
    if (source.dump == nullptr) continue;
    report.summary.push_back(fmt::format("dump file: {} keys in {} from {}, as of {}",
                                         source.dump->keys, CountText(source.dump->slots),
                                         source.path, EndText(source)));
    if (const SlotSet shared = used & source.dump->slots; shared.any())
      report.warnings.push_back(fmt::format(
          "{} and older dump files have keys in the same {}. Where they have the same key, it "
          "counts",
          source.path, KeySlotsText(shared)));
    used |= source.dump->slots;
  }
  if (used.any() && plan.parts.back().source->dump == nullptr)
    report.summary.emplace_back(
        "Where a backup and a dump file have the same key, the backup counts");
  // Files from `redis-cli --cluster backup` are treated as backups if they contain sessions, and
  // may cover the slots that the plain dumps lack.
  const auto may_fill = [](const MergePart& part) { return !part.source->snapshot.empty(); };
  if (const SlotSet gap = UnlikelyGap(used);
      gap.any() && std::ranges::none_of(plan.parts, may_fill))
    report.warnings.push_back(fmt::format(
        "No dump file has a key in {}: that of a shard may be missing", KeySlotsText(gap)));
}

void ReportPart(const MergePart& part, bool knows_slots, MergeReport& report) {
  const MergeSource& source = *part.source;
  report.summary.push_back(
      fmt::format("shard {}: {} from {}, as of record {} of {}", part.shard,
                  knows_slots ? SlotsText(part.slots, CountText) : "all entries", source.path,
                  source.end.sequence, EndText(source)));
  const auto warn = [&](std::string_view what) {
    report.warnings.push_back(fmt::format("{} {}", source.path, what));
  };
  if (part.currency == Currency::kNoLog) warn("has no log: changes after its last image are lost");
  if (part.currency == Currency::kNotInSync && source.vote != nullptr)
    warn("is of a node that was not in step: it may lack confirmed writes and logouts");
  if (part.outdated.any())
    warn(fmt::format("gives {} that have moved away since. No input has a later state of them",
                     SlotsText(part.outdated)));
  if (knows_slots && source.origin == nullptr && source.vote == nullptr)
    warn(
        fmt::format("does not tell its cluster and its slots. It is taken to have those that "
                    "shard {} owned last, and no others",
                    part.shard));
}

}  // namespace

MergeReport ReportOf(const MergePlan& plan, std::span<const MergeSource> sources) {
  MergeReport report;
  if (const Topology* const newest = plan.newest) {
    const auto users = std::ranges::count_if(newest->settings, [](const auto& setting) {
      return setting.first.starts_with(kUserSetting) && !setting.second.empty();
    });
    report.summary.push_back(fmt::format("cluster {:016x}, version {}: {} shards, {} users",
                                         newest->cluster, newest->version, newest->shards.size(),
                                         users));
    for (const auto& [shard, slots] : plan.missing)
      report.missing.push_back(MissingText(*newest, shard, slots));
  } else if (plan.parts.back().source->dump == nullptr) {
    report.warnings.emplace_back(
        "No input tells its cluster and its slots. So there are no users, and whether a shard is "
        "missing is not known. Where two have the same key, the one that is listed later counts");
  }
  for (const MergePart& part : plan.parts)
    if (part.source->dump == nullptr) ReportPart(part, plan.newest != nullptr, report);
  ReportDumps(plan, report);
  for (const MergeSource& source : sources)
    if (const auto twin = plan.twins.find(&source); twin != plan.twins.end())
      report.summary.push_back(fmt::format(
          "nothing from {}: it and {} are of one shard, as a primary and its replica are, and it "
          "is not the newer one",
          source.path, twin->second->path));
    else if (std::ranges::find(plan.parts, &source, &MergePart::source) == plan.parts.end())
      report.summary.push_back(fmt::format("nothing from {}: {}", source.path,
                                           source.has_state
                                               ? "it has no slot in a newer state than the others"
                                           : source.until.time_ms ? "it has no data of that time"
                                                                  : "it has no data"));
  return report;
}

}  // namespace cloakroom
