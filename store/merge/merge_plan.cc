#include "store/merge/merge_plan.h"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "store/merge/merge_dumps.h"

namespace cloakroom {
namespace {

/// The slots for which a merge source has complete data.
struct Claim {
  MergePart part;
  const Topology* view = nullptr;  // the topology that matches the source's data, if any
  SlotSet whole{};
};

/// Returns the newest topology found in any merge source.
Result<const Topology*> NewestTopology(std::span<const MergeSource> sources) {
  const Topology* newest = nullptr;
  const MergeSource* knower = nullptr;
  for (const MergeSource& source : sources) {
    for (const TopologyDocument* const document : {source.origin.get(), source.vote.get()}) {
      if (document == nullptr) continue;
      const Topology& known = document->topology;
      if (newest != nullptr && known.cluster != newest->cluster)
        return Fail(Code::kInvalid,
                    "the inputs are from different clusters: {} is from cluster {:016x}, and {} "
                    "from cluster {:016x}",
                    knower->path, newest->cluster, source.path, known.cluster);
      if (newest != nullptr && std::pair(known.version, source.wall_ms()) <=
                                   std::pair(newest->version, knower->wall_ms()))
        continue;
      newest = &known;
      knower = &source;
    }
  }
  return newest;
}

/// A stored topology may give its first shard the id 0, regardless of the epochs in its records.
ShardId ShardOfSource(const MergeSource& source, const Topology* newest) {
  const ShardId by_epoch = ShardOfEpoch(source.end.epoch);
  if (newest != nullptr)
    for (const TopologyShard& shard : newest->shards)
      if (ShardOfEpoch(shard.epoch) == by_epoch) return shard.id;
  return by_epoch;
}

bool WasInSync(const MergeSource& source, ShardId id, const Topology* newest) {
  const TopologyShard* const shard = newest == nullptr ? nullptr : newest->FindShard(id);
  return shard != nullptr &&
         std::ranges::any_of(shard->replicas, [&source](const ShardReplica& copy) {
           return copy.node == source.node && copy.in_sync;
         });
}

Currency CurrencyOf(const MergeSource& source, ShardId shard, const Topology* newest) {
  if (!source.is_directory) return Currency::kBackup;
  if (source.log_directory.empty()) return Currency::kNoLog;
  return WasInSync(source, shard, newest) ? Currency::kCurrent : Currency::kNotInSync;
}

Claim ClaimOf(const MergeSource& source, const Topology* newest) {
  const ShardId shard = ShardOfSource(source, newest);
  Claim claim{.part = {&source, shard, CurrencyOf(source, shard, newest)}};
  if (newest == nullptr) return claim;
  const TopologyDocumentPtr& view = source.origin != nullptr ? source.origin : source.vote;
  const SlotSet owned_last = SlotsOwnedBy(*newest, shard);
  if (view == nullptr) {
    claim.whole = owned_last;
    return claim;
  }
  claim.view = &view->topology;
  claim.whole = SlotsOwnedBy(view->topology, shard);
  // The source's data may end before it learned that a slot transfer succeeded. A logged topology
  // lists only complete transfers. A vote file lists all transfers, but ownership changes only
  // after every in-sync replica has the data.
  if (source.origin == nullptr && claim.part.currency != Currency::kCurrent) return claim;
  for (const TopologyShard& sender : view->topology.shards)
    if (sender.transfer.to == shard)
      claim.whole |= SlotsOf(view->topology, sender.transfer) & owned_last;
  return claim;
}

/// Whether `a` owned a slot more recently than `b`, which belongs to a different shard.
bool OwnedLater(const Claim& a, const Claim& b) {
  if (a.view != nullptr && b.view != nullptr && a.view->version != b.view->version)
    return a.view->version > b.view->version;
  return a.part.source->wall_ms() > b.part.source->wall_ms();
}

/// Returns the slot claims of all sources that hold data, sorted by shard and then newest first.
std::vector<Claim> SortedClaims(std::span<const MergeSource> sources, const Topology* newest) {
  std::vector<Claim> claims;
  for (const MergeSource& source : sources)
    if (source.has_state && source.dump == nullptr) claims.push_back(ClaimOf(source, newest));
  const auto rank = [](const Claim& claim) {
    const MergeSource& source = *claim.part.source;
    return std::tuple(claim.part.shard, source.end.epoch, source.end.sequence,
                      claim.part.currency == Currency::kCurrent, std::string_view(source.path));
  };
  std::ranges::sort(claims, std::greater(), rank);
  return claims;
}

Claim* BestClaim(std::vector<Claim>& claims, uint32_t slot) {
  Claim* best = nullptr;
  ShardId seen = kNoShard;
  for (Claim& claim : claims) {
    if (!claim.whole[slot] || std::exchange(seen, claim.part.shard) == claim.part.shard) continue;
    if (best == nullptr || OwnedLater(claim, *best)) best = &claim;
  }
  return best;
}

void ChooseSlots(std::vector<Claim>& claims, MergePlan& plan) {
  std::set<ShardId> present;
  for (const Claim& claim : claims) present.insert(claim.part.shard);
  for (uint32_t slot = 0; slot < kAllSlotCount; ++slot) {
    const TopologyShard* const owning = plan.newest->OwnerOf(slot);
    const ShardId owner = owning == nullptr ? kNoShard : owning->id;
    Claim* const best = BestClaim(claims, slot);
    const bool is_outdated = best != nullptr && owning != nullptr && best->part.shard != owner &&
                             best->view->version < plan.newest->version;
    const bool lacks_owner = is_outdated && !present.contains(owner);
    // Operators expect old data from a backup, but stale data from a directory would go unnoticed.
    if (best == nullptr || (lacks_owner && best->part.source->is_directory)) {
      plan.missing[owner].set(slot);
      continue;
    }
    if (lacks_owner) plan.missing.try_emplace(owner);
    best->part.slots.set(slot);
    best->part.outdated.set(slot, is_outdated);
  }
}

}  // namespace

Result<MergePlan> PlanMerge(std::span<const MergeSource> sources, WithoutTopology rule) {
  MergePlan plan;
  TRY(plan.newest, NewestTopology(sources));
  std::vector<Claim> claims = SortedClaims(sources, plan.newest);
  const bool keeps_order = plan.newest == nullptr && rule == WithoutTopology::kLaterSource;
  if (plan.newest != nullptr) {
    ChooseSlots(claims, plan);
  } else {
    ShardId seen = kNoShard;
    for (Claim& claim : claims)
      if (std::exchange(seen, claim.part.shard) != claim.part.shard || keeps_order)
        claim.part.slots.set();
  }
  // A logout after the recovery target may be in another directory than the one that is used.
  const bool goes_back = std::ranges::any_of(sources, &MergeSource::has_later);
  for (Claim& claim : claims) {
    // A node that was out of sync may be the newest only because the others have gone back.
    const bool stands_in = !WasInSync(*claim.part.source, claim.part.shard, plan.newest) &&
                           std::ranges::any_of(claims, [&claim](const Claim& other) {
                             return other.part.shard == claim.part.shard &&
                                    other.part.source->is_directory && other.part.source->is_past;
                           });
    claim.part.is_past = goes_back || claim.part.source->is_past || stands_in;
    if (claim.part.slots.any()) plan.parts.push_back(claim.part);
  }
  if (keeps_order)
    std::ranges::sort(plan.parts, {}, &MergePart::source);
  else
    std::ranges::sort(plan.parts, {}, [](const MergePart& part) {
      return std::tuple(part.source->wall_ms(), part.shard, std::string_view(part.source->path));
    });
  TRY_VOID(ChooseDumps(sources, plan));
  if (plan.parts.empty())
    return Fail(Code::kInvalid, "none of the inputs has the data of any slot");
  return plan;
}

}  // namespace cloakroom
