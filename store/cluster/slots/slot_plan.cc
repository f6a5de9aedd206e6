#include "store/cluster/slots/slot_plan.h"

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "store/cluster/failover/shard_plan.h"

namespace cloakroom {
namespace {

constexpr uint64_t kMemoryMibMax = uint64_t{1} << 23;  // more counts as this, so no share overflows

/// Rounds memory to one of eight steps for each doubling, so that small differences between
/// machines move no slots.
uint64_t Rounded(uint64_t mib) {
  const int shift = std::bit_width(mib) - 4;
  if (shift <= 0) return mib;
  return (mib + (uint64_t{1} << (shift - 1))) >> shift << shift;
}

/// The MiB of the shard's smallest node. 0: not known.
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
  const auto in_step =
      static_cast<size_t>(std::count_if(shard.replicas.begin(), shard.replicas.end(),
                                        [](const ShardReplica& copy) { return copy.in_step; }));
  return has_slots || in_step >= ShardRules::Of(topology).replication_factor();
}

/// The moves that level the cluster. There are none if no shard gets slots.
std::vector<SlotMove> MovesOf(const SlotMap& owners, const ShardShares& shares) {
  return RebalancePlan(owners, shares.rounded, kVirtualNodes, shares.exact)
      .value_or(std::vector<SlotMove>());
}

}  // namespace

SlotMap OwnersOf(const Topology& topology) {
  SlotMap owners;
  for (const SlotRange& range : topology.slots)
    for (uint32_t slot = range.first; slot <= range.last; ++slot)
      owners.Assign(static_cast<uint16_t>(slot), range.shard);
  return owners;
}

void AssignSlots(Topology& topology, const std::vector<SlotSpan>& slots, ShardId shard) {
  SlotMap owners = OwnersOf(topology);
  for (const SlotSpan& span : slots)
    for (uint32_t slot = span.first; slot <= span.last; ++slot)
      owners.Assign(static_cast<uint16_t>(slot), shard);
  topology.slots.clear();
  for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
    const auto at = static_cast<uint16_t>(slot);
    const ShardId owner = owners.OwnerOf(at);
    if (owner == kNoShard) continue;
    const bool goes_on = !topology.slots.empty() && topology.slots.back().shard == owner &&
                         topology.slots.back().last + 1U == slot;
    if (goes_on)
      topology.slots.back().last = at;
    else
      topology.slots.push_back({at, at, owner});
  }
}

ShardShares SharesOf(const Topology& topology) {
  bool knows_memory = true;
  for (const TopologyShard& shard : topology.shards)
    if (MemoryOf(topology, shard) == 0) knows_memory = false;
  std::set<ShardId> with_slots;
  for (const SlotRange& range : topology.slots) with_slots.insert(range.shard);
  std::vector<uint64_t> worths;
  uint64_t sum = 0;
  uint64_t count = 0;
  for (const TopologyShard& shard : topology.shards) {
    const uint64_t memory = knows_memory ? Rounded(MemoryOf(topology, shard)) : 1;
    const bool gets_slots = GetsSlots(topology, shard, with_slots.contains(shard.id));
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

Result<void> CheckRoom(const Topology& topology, const std::map<ShardId, NodeMemory>& memory) {
  constexpr double kMib = 1 << 20;
  const auto memory_of = [&memory](ShardId shard) {
    const auto found = memory.find(shard);
    return found == memory.end() ? NodeMemory() : found->second;
  };
  std::map<ShardId, uint32_t> slots;
  for (const SlotRange& range : topology.slots) slots[range.shard] += range.last - range.first + 1U;
  std::map<ShardId, double> gains_mib;
  for (const SlotMove& move : MovesOf(OwnersOf(topology), SharesOf(topology))) {
    if (move.from == kNoShard) continue;
    gains_mib[move.to] +=
        static_cast<double>(memory_of(move.from).data_bytes) / kMib / slots[move.from];
  }
  for (const auto& [shard, gain_mib] : gains_mib) {
    const auto limit_mib = static_cast<double>(MemoryOf(topology, *topology.FindShard(shard)));
    const double used_mib = static_cast<double>(memory_of(shard).used_bytes) / kMib;
    const double room_mib = std::max(limit_mib - limit_mib / kFreePart - used_mib, 0.0);
    if (limit_mib > 0 && gain_mib > room_mib)
      return Fail(Code::kUnavailable,
                  "the data does not fit: shard {} would get {:.1f} MiB, and has memory for {:.1f} "
                  "MiB more. Add nodes or raise maxmemory first",
                  shard, gain_mib, room_mib);
  }
  return {};
}

std::optional<SlotTransfer> SlotPlan::Next(const Topology& topology, ShardId from,
                                           FunctionRef<uint64_t(uint32_t slot)> size_of,
                                           uint64_t size_max, size_t slots_max) {
  if (topology.shards.size() < 2) return std::nullopt;
  ShardShares shares = SharesOf(topology);
  if (moves_.empty() && shares == shares_ && topology.slots == owners_) return std::nullopt;
  const SlotMap owners = OwnersOf(topology);
  const auto is_done = [&](const SlotMove& move) {
    return move.from != from || owners.OwnerOf(move.slot) != from;
  };
  std::erase_if(moves_, is_done);
  if (shares != shares_ || moves_.empty()) {
    shares_ = std::move(shares);
    owners_ = topology.slots;
    moves_ = MovesOf(owners, shares_);
    std::erase_if(moves_, is_done);
  }
  if (moves_.empty()) return std::nullopt;
  SlotTransfer next{.to = moves_.front().to};
  uint64_t size = 0;
  for (const SlotMove& move : moves_) {
    if (move.to != next.to) continue;
    size += size_of(move.slot);
    if ((size > size_max && !next.slots.empty()) || slots_max-- == 0) break;
    if (!next.slots.empty() && next.slots.back().last + 1U == move.slot)
      next.slots.back().last = move.slot;
    else
      next.slots.push_back({move.slot, move.slot});
  }
  return next;
}

uint32_t SlotPlan::Left(const Topology& topology) {
  if (topology.shards.size() < 2) return 0;
  return static_cast<uint32_t>(MovesOf(OwnersOf(topology), SharesOf(topology)).size());
}

}  // namespace cloakroom
