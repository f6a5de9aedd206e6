#include "store/cluster/slots/slot_plan.h"

#include <algorithm>
#include <bit>
#include <numeric>
#include <set>
#include <utility>

#include "store/cluster/failover/shard_plan.h"
#include "store/cluster/ring/imbalance.h"
#include "store/cluster/ring/range_plan.h"
#include "store/cluster/topology/slot_placement.h"

namespace cloakroom {
namespace {

// Memory sizes are capped so that computing a shard's share cannot overflow.
constexpr uint64_t kMemoryMibMax = uint64_t{1} << 23;

/// Rounds memory to one of eight steps for each doubling, so that small differences between
/// machines move no slots.
uint64_t Rounded(uint64_t mib) {
  const int shift = std::bit_width(mib) - 4;
  if (shift <= 0) return mib;
  return (mib + (uint64_t{1} << (shift - 1))) >> shift << shift;
}

/// Returns the memory of the shard's smallest node in MiB, or 0 if it is unknown.
uint64_t MemoryOf(const Topology& topology, const TopologyShard& shard) {
  uint64_t least = UINT64_MAX;
  for (const ShardReplica& copy : shard.replicas) {
    const TopologyNode* const node = topology.Find(copy.node);
    if (!node->delayed) least = std::min<uint64_t>(least, node->memory_mib);
  }
  return least == UINT64_MAX ? 0 : std::min(least, kMemoryMibMax);
}

bool GetsSlots(const Topology& topology, const TopologyShard& shard, bool has_slots) {
  if (shard.leaves || shard.weight == 0) return false;
  const auto in_sync =
      static_cast<size_t>(std::count_if(shard.replicas.begin(), shard.replicas.end(),
                                        [](const ShardReplica& copy) { return copy.in_sync; }));
  return has_slots || in_sync >= ShardRules::Of(topology).replication_factor();
}

/// Assigns to `shard` the members of `slots` that lie in [first, first + kSlotCount).
void AssignOwners(SlotMap& owners, uint32_t first, const std::vector<SlotSpan>& slots,
                  ShardId shard) {
  for (const SlotSpan& span : slots)
    for (uint32_t slot = span.first; slot <= span.last; ++slot)
      if (slot - first < kSlotCount) owners.Assign(static_cast<uint16_t>(slot - first), shard);
}

enum class Transfers : uint8_t { kUndone, kDone };

/// Returns the slot moves that balance the cluster, or none if no shard can receive slots.
std::vector<SlotMove> MovesOf(const Topology& topology, Transfers transfers = Transfers::kUndone) {
  const SlotPlacement placement = SlotPlacementOf(topology);
  std::vector<SlotMove> moves;
  for (const uint32_t first : {0U, uint32_t{kSlotCount}}) {
    const bool of_friends = first != 0;
    if (of_friends && topology.friend_slots.empty()) break;
    SlotMap owners = OwnersOf(of_friends ? topology.friend_slots : topology.slots);
    if (transfers == Transfers::kDone)
      for (const TopologyShard& shard : topology.shards)
        AssignOwners(owners, first, shard.transfer.slots, shard.transfer.to);
    const ShardShares shares = SharesOf(topology, of_friends);
    const Result<std::vector<SlotMove>> plan =
        placement.uses_ring()
            ? RebalancePlan(owners, shares.rounded, placement.virtual_nodes, shares.exact)
            : RangePlan(owners, shares.rounded, shares.exact);
    if (!plan) continue;
    for (const SlotMove& move : *plan)
      moves.push_back({static_cast<uint16_t>(first + move.slot), move.from, move.to});
  }
  return moves;
}

/// Whether `shard` owns more slots than its share, rounded down. Far cheaper than computing a plan.
bool MayHaveSurplus(const Topology& topology, ShardId shard, bool of_friends) {
  const uint64_t owned = CountSlots(of_friends ? topology.friend_slots : topology.slots, shard);
  if (owned == 0) return false;
  const std::vector<uint64_t> shares = SharesOf(topology, of_friends).exact;
  const auto index = static_cast<size_t>(topology.FindShard(shard) - topology.shards.data());
  const uint64_t total = std::reduce(shares.begin(), shares.end());
  return total > 0 && owned > kSlotCount * shares[index] / total;
}

std::vector<SlotSpan> JoinedSpans(std::vector<uint16_t> slots) {
  std::ranges::sort(slots);
  std::vector<SlotSpan> spans;
  for (const uint16_t slot : slots) {
    if (!spans.empty() && spans.back().last + 1U == slot)
      spans.back().last = slot;
    else
      spans.push_back({slot, slot});
  }
  return spans;
}

}  // namespace

SlotMap OwnersOf(std::span<const SlotRange> ranges) {
  SlotMap owners;
  for (const SlotRange& range : ranges)
    owners.AssignRange(range.first % kSlotCount, range.last - range.first + 1U, range.shard);
  return owners;
}

ShardShares SharesOf(const Topology& topology, bool of_friends) {
  bool knows_memory = true;
  for (const TopologyShard& shard : topology.shards)
    if (MemoryOf(topology, shard) == 0) knows_memory = false;
  std::set<ShardId> with_slots;
  for (const auto* const ranges : {&topology.slots, &topology.friend_slots})
    for (const SlotRange& range : *ranges) with_slots.insert(range.shard);
  const auto can_take = [&](const TopologyShard& shard) {
    return GetsSlots(topology, shard, with_slots.contains(shard.id));
  };
  const auto is_meant = [&](const TopologyShard& shard) {
    return shard.dedicated == of_friends && can_take(shard);
  };
  const bool any_is_meant = std::ranges::any_of(topology.shards, is_meant);
  std::vector<uint64_t> worths;
  uint64_t sum = 0;
  uint64_t count = 0;
  for (const TopologyShard& shard : topology.shards) {
    const uint64_t memory = knows_memory ? Rounded(MemoryOf(topology, shard)) : 1;
    const bool gets_slots = any_is_meant ? is_meant(shard) : can_take(shard);
    worths.push_back(gets_slots ? memory * std::min(shard.weight, kWeightMax) : 0);
    sum += worths.back();
    count += worths.back() > 0 ? 1 : 0;
  }
  ShardList shares;
  for (size_t i = 0; i < worths.size(); ++i) {
    // An ordinary shard has weight one: see HashRing.
    const uint64_t share = sum == 0 ? 0 : worths[i] * count * kWeightOne / sum;
    const uint64_t weight = worths[i] == 0 ? 0 : std::clamp<uint64_t>(share, 1, kWeightMax);
    shares.push_back({topology.shards[i].id, static_cast<Weight>(weight)});
  }
  return {std::move(worths), std::move(shares)};
}

HashRing RingOf(const Topology& topology) {
  const SlotPlacement placement = SlotPlacementOf(topology);
  if (!placement.uses_ring()) return HashRing({});
  return HashRing(SharesOf(topology).rounded, placement.virtual_nodes);
}

Topology ForecastGrowth(Topology topology, size_t count) {
  const size_t replicas = ShardRules::Of(topology).replication_factor();
  for (TopologyShard& shard : topology.shards) {
    // Cancel pending shard removals before adding new shards.
    if (count > 0 && std::exchange(shard.leaves, false)) --count;
    // The forecast assumes that every shard is ready to receive slots.
    for (ShardReplica& replica : shard.replicas) replica.in_sync = true;
    while (!shard.replicas.empty() && shard.replicas.size() < replicas)
      shard.replicas.push_back(shard.replicas.front());
    if (shard.transfer.to != kNoShard)
      AssignSlots(topology, shard.transfer.slots, shard.transfer.to);
  }
  for (; count > 0; --count)
    topology.shards.push_back(
        {.id = NextShardId(topology), .replicas = topology.shards.back().replicas});
  std::map<ShardId, std::vector<uint16_t>> gains;
  for (const SlotMove& move : MovesOf(topology)) gains[move.to].push_back(move.slot);
  for (const auto& [shard, slots] : gains) AssignSlots(topology, JoinedSpans(slots), shard);
  return topology;
}

Result<void> CheckCapacity(const Topology& topology, const std::map<ShardId, NodeMemory>& memory) {
  constexpr double kMib = 1 << 20;
  const auto memory_of = [&memory](ShardId shard) -> Result<NodeMemory> {
    if (const auto found = memory.find(shard); found != memory.end()) return found->second;
    return Fail(Code::kUnavailable,
                "cannot check that the data fits: the primary of shard {} has not reported its "
                "memory usage. Try again when it responds",
                shard);
  };
  std::map<ShardId, uint32_t> slots;
  for (const auto* const ranges : {&topology.slots, &topology.friend_slots})
    for (const SlotRange& range : *ranges) slots[range.shard] += range.last - range.first + 1U;
  std::map<ShardId, double> gains_mib;
  for (const SlotMove& move : MovesOf(topology)) {
    if (move.from == kNoShard) continue;
    TRY(const NodeMemory source, memory_of(move.from));
    gains_mib[move.to] += static_cast<double>(source.data_bytes) / kMib / slots[move.from];
  }
  for (const auto& [shard, gain_mib] : gains_mib) {
    const auto limit_mib = static_cast<double>(MemoryOf(topology, *topology.FindShard(shard)));
    TRY(const NodeMemory target, memory_of(shard));
    const double used_mib = static_cast<double>(target.used_bytes) / kMib;
    const double free_mib = std::max(limit_mib - limit_mib / kFreePart - used_mib, 0.0);
    if (limit_mib > 0 && gain_mib > free_mib)
      return Fail(Code::kUnavailable,
                  "the data does not fit: shard {} would get {:.1f} MiB, and has memory for {:.1f} "
                  "MiB more. Add nodes or raise maxmemory first",
                  shard, gain_mib, free_mib);
  }
  return {};
}

std::optional<SlotTransfer> SlotPlan::Next(const Topology& topology, ShardId from,
                                           FunctionRef<uint64_t(uint32_t slot)> size_of,
                                           uint64_t size_max, size_t slots_max) {
  moves_.clear();
  if (topology.shards.size() < 2) return std::nullopt;
  if (!MayHaveSurplus(topology, from, false) && !MayHaveSurplus(topology, from, true))
    return std::nullopt;
  // Replan before each transfer, treating transfers in progress as complete. Shards that plan at
  // different times then never send a receiver more slots than it needs.
  moves_ = MovesOf(topology, Transfers::kDone);
  const SlotSet own = SlotsOwnedBy(topology, from);
  std::erase_if(moves_, [&](const SlotMove& move) { return move.from != from || !own[move.slot]; });
  if (moves_.empty()) return std::nullopt;
  SlotTransfer next{.to = moves_.front().to};
  std::vector<uint16_t> slots;
  uint64_t size = 0;
  for (const SlotMove& move : moves_) {
    if (move.to != next.to) continue;
    size += size_of(move.slot);
    if ((size > size_max && !slots.empty()) || slots.size() == slots_max) break;
    slots.push_back(move.slot);
  }
  next.slots = JoinedSpans(std::move(slots));
  return next;
}

uint32_t SlotPlan::Left(const Topology& topology) {
  if (topology.shards.size() < 2) return 0;
  uint32_t left = 0;
  for (const bool of_friends : {false, true}) {
    if (of_friends && topology.friend_slots.empty()) break;
    const SlotMap owners = OwnersOf(of_friends ? topology.friend_slots : topology.slots);
    const ShardShares shares = SharesOf(topology, of_friends);
    if (CheckShards(shares.rounded))
      left += Imbalance(owners, shares.rounded, shares.exact).moves_left();
  }
  return left;
}

}  // namespace cloakroom
