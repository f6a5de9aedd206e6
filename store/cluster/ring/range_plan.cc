#include "store/cluster/ring/range_plan.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/cluster/ring/imbalance.h"

namespace cloakroom {
namespace {

/// A range of slots [first, end) that one shard still owns.
struct OfferedRange {
  uint32_t first = 0;
  uint32_t end = 0;
  uint32_t owner = 0;
  [[nodiscard]] uint32_t size() const { return end - first; }
};

/// Picks the slots to move in a rebalancing plan. Ranges lose slots only at their ends. Shards are
/// numbered as in Imbalance.
class RangePicker {
 public:
  explicit RangePicker(Imbalance& imbalance) : imbalance_(imbalance) {
    for (uint32_t slot = 0; slot < kSlotCount;) {
      OfferedRange range{slot, slot, imbalance.OwnerOf(slot)};
      while (slot < kSlotCount && imbalance.OwnerOf(slot) == range.owner) range.end = ++slot;
      if (imbalance.SurplusOf(range.owner) > 0) ranges_.push_back(range);
    }
    std::ranges::sort(ranges_, {}, [](const OfferedRange& range) {
      return std::pair(range.size(), range.first);
    });
  }

  /// Prefers moves that reduce the number of slot ranges, then moves that keep it, and finally
  /// moves that add a range.
  void Pick() {
    for (const OfferedRange& range : ranges_) GiveWhole(range);
    for (OfferedRange& range : ranges_) GiveToNeighbours(range);
    for (OfferedRange& range : ranges_)
      while (GiveToNeighbours(range)) BeginRangeIn(range);
    CHECK(imbalance_.is_level());
  }

 private:
  // Slot numbers wrap: the slot before 0 is UINT32_MAX, which, like kSlotCount, has no owner.

  [[nodiscard]] uint32_t NeedAt(uint32_t slot) const {
    return slot < kSlotCount ? imbalance_.NeedOf(imbalance_.OwnerOf(slot)) : 0;
  }
  [[nodiscard]] uint32_t SurplusAt(uint32_t slot) const {
    return slot < kSlotCount ? imbalance_.SurplusOf(imbalance_.OwnerOf(slot)) : 0;
  }

  /// Moves consecutive slots to `taker`, starting at `slot`, while it needs more and their owners
  /// have a surplus.
  void Grow(uint32_t taker, uint32_t slot, bool upwards) {
    for (; imbalance_.NeedOf(taker) > 0 && SurplusAt(slot) > 0; upwards ? ++slot : --slot)
      imbalance_.Move(slot, taker);
  }
  /// Extends the range that ends at `slot`, if its owner needs more slots.
  void GrowFrom(uint32_t slot, bool upwards) {
    if (NeedAt(slot) > 0) Grow(imbalance_.OwnerOf(slot), upwards ? slot + 1 : slot - 1, upwards);
  }

  /// Removes moved slots from the range. Returns whether the range still has surplus slots.
  bool Trim(OfferedRange& range) const {
    while (range.size() > 0 && imbalance_.OwnerOf(range.first) != range.owner) ++range.first;
    while (range.size() > 0 && imbalance_.OwnerOf(range.end - 1) != range.owner) --range.end;
    return range.size() > 0 && imbalance_.SurplusOf(range.owner) > 0;
  }

  /// Moves a whole range to the owner of an adjacent range, if that shard needs enough slots.
  void GiveWhole(const OfferedRange& range) {
    if (range.size() > imbalance_.SurplusOf(range.owner)) return;
    const bool upwards = NeedAt(range.first - 1) >= range.size();
    if (!upwards && NeedAt(range.end) < range.size()) return;
    const uint32_t taker = imbalance_.OwnerOf(upwards ? range.first - 1 : range.end);
    for (uint32_t i = 0; i < range.size(); ++i)
      imbalance_.Move(upwards ? range.first + i : range.end - 1 - i, taker);
  }

  /// Moves slots to the owners of adjacent ranges. Returns whether surplus slots remain.
  bool GiveToNeighbours(OfferedRange& range) {
    if (Trim(range)) GrowFrom(range.first - 1, /*upwards=*/true);
    if (Trim(range)) GrowFrom(range.end, /*upwards=*/false);
    return Trim(range);
  }

  /// Starts a new range for the first shard that needs slots. At the boundary between two shards
  /// with a surplus, the new range takes slots from both.
  void BeginRangeIn(const OfferedRange& range) {
    while (imbalance_.NeedOf(next_taker_) == 0) ++next_taker_;
    const bool upwards = SurplusAt(range.first - 1) > SurplusAt(range.end);
    const uint32_t start = upwards ? range.first : range.end - 1;
    Grow(next_taker_, start, upwards);
    GrowFrom(start, !upwards);
  }

  Imbalance& imbalance_;
  std::vector<OfferedRange> ranges_;  // the ranges of shards with a surplus, shortest first
  uint32_t next_taker_ = 0;           // Shards below this index need no more slots.
};

}  // namespace

Result<std::vector<SlotMove>> RangePlan(const SlotMap& owners,
                                        std::span<const WeightedShard> shards,
                                        std::span<const uint64_t> shares) {
  TRY_VOID(CheckShards(shards));
  Imbalance imbalance(owners, shards, shares);
  if (!imbalance.is_level()) RangePicker(imbalance).Pick();
  return imbalance.moves();
}

}  // namespace cloakroom
