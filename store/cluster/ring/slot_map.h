#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "store/base/hash.h"
#include "store/cluster/ring/hash_ring.h"

namespace cloakroom {

/// The point of a slot on the ring. Slots are evenly spaced, so the number of slots in an arc is
/// proportional to its length. The points have the order of the table's index (Position::Prefix).
[[nodiscard]] inline uint64_t SlotPoint(uint16_t slot) { return uint64_t{slot} << 50; }

/// The last slot at or before a point of the ring.
[[nodiscard]] inline uint16_t SlotAtPoint(uint64_t point) {
  return static_cast<uint16_t>(point >> 50);
}

/// A slot that changes its owner. `from` is kNoShard if it had none.
struct SlotMove {
  uint16_t slot = 0;
  ShardId from = kNoShard;
  ShardId to = kNoShard;
  friend bool operator==(const SlotMove&, const SlotMove&) = default;
};

/// The owner of each slot. Initially all slots are unowned.
class SlotMap {
 public:
  SlotMap() { owners_.fill(kNoShard); }

  /// Gives each slot to its natural owner, the first shard clockwise of its point. Cost: one pass
  /// over slots and virtual nodes.
  [[nodiscard]] static SlotMap OnRing(const HashRing& ring);

  /// Precondition: slot < kSlotCount.
  [[nodiscard]] ShardId OwnerOf(uint16_t slot) const { return owners_[slot]; }
  void Assign(uint16_t slot, ShardId shard) { owners_[slot] = shard; }
  /// Precondition: first + count <= kSlotCount.
  void AssignRange(uint32_t first, uint32_t count, ShardId shard) {
    std::fill_n(owners_.begin() + first, count, shard);
  }

  /// Applies `moves` in order. Each `from` must be the slot's current owner.
  void Apply(std::span<const SlotMove> moves);

  /// How many slots `shard` owns. Cost: a pass over all slots (64 KiB).
  [[nodiscard]] uint32_t CountOf(ShardId shard) const;

  friend bool operator==(const SlotMap&, const SlotMap&) = default;

 private:
  std::array<ShardId, kSlotCount> owners_;
};

/// For each slot, the index in `ring.nodes()` of the first virtual node at or after its point, or
/// `nodes().size()` if the search wraps around to the first node.
[[nodiscard]] std::vector<uint32_t> FirstNodeOfSlots(const HashRing& ring);

}  // namespace cloakroom
