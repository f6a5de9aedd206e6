#include "store/cluster/ring/imbalance.h"

#include <algorithm>
#include <tuple>

#include "store/base/check.h"

namespace cloakroom {
namespace {

/// Returns the target slot count of each shard. Rounding every share down leaves some slots over,
/// which go, one each, to shards with a fractional share. Shards that already exceed their rounded
/// share are preferred, because that saves a move.
std::vector<uint32_t> LevelTargets(std::span<const WeightedShard> shards,
                                   std::span<const uint64_t> shares,
                                   std::span<const uint32_t> count,
                                   std::span<const uint32_t> claims) {
  CHECK(shares.empty() || shares.size() == shards.size());
  const auto share_of = [&](size_t i) { return shares.empty() ? shards[i].weight : shares[i]; };
  uint64_t total = 0;
  for (size_t i = 0; i < shards.size(); ++i) total += share_of(i);
  CHECK(total > 0);
  std::vector<uint32_t> target(count.size());
  std::vector<uint32_t> fractional;
  uint32_t left = kSlotCount;
  for (uint32_t i = 0; i < shards.size(); ++i) {
    const uint64_t slots = kSlotCount * share_of(i);
    target[i] = static_cast<uint32_t>(slots / total);
    left -= target[i];
    if (slots % total != 0) fractional.push_back(i);
  }
  CHECK(left <= fractional.size());
  std::ranges::sort(fractional, {}, [&](uint32_t i) {
    const int64_t unclaimed = claims.empty() ? 0 : int64_t{target[i]} - int64_t{claims[i]};
    return std::tuple(count[i] <= target[i], unclaimed, i);
  });
  for (uint32_t k = 0; k < left; ++k) ++target[fractional[k]];
  return target;
}

}  // namespace

Imbalance::Imbalance(const SlotMap& owners, std::span<const WeightedShard> shards,
                     std::span<const uint64_t> shares, std::span<const uint32_t> claims)
    : owners_(owners), shards_(shards), owner_(kSlotCount) {
  std::vector<uint32_t> count(shards.size() + 1);
  for (uint16_t slot = 0; slot < kSlotCount;) {
    const ShardId owner = owners.OwnerOf(slot);
    const uint32_t index = IndexOf(owner);
    const uint16_t first = slot;
    while (slot < kSlotCount && owners.OwnerOf(slot) == owner) owner_[slot++] = index;
    count[index] += slot - first;
  }
  const std::vector<uint32_t> target = LevelTargets(shards, shares, count, claims);
  for (size_t i = 0; i < count.size(); ++i) {
    need_.push_back(target[i] - std::min(target[i], count[i]));
    surplus_.push_back(count[i] - std::min(target[i], count[i]));
    missing_ += need_[i];
  }
}

uint32_t Imbalance::IndexOf(ShardId shard) const {
  const auto at = std::ranges::lower_bound(shards_, shard, {}, &WeightedShard::id);
  const bool is_listed = at != shards_.end() && at->id == shard;
  return static_cast<uint32_t>((is_listed ? at : shards_.end()) - shards_.begin());
}

void Imbalance::Move(uint32_t slot, uint32_t to) {
  CHECK(surplus_[owner_[slot]] > 0 && need_[to] > 0);
  --surplus_[owner_[slot]];
  --need_[to];
  --missing_;
  owner_[slot] = to;
  const auto number = static_cast<uint16_t>(slot);
  moves_.push_back({number, owners_.OwnerOf(number), shards_[to].id});
}

}  // namespace cloakroom
