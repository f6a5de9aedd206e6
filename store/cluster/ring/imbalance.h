#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Computes how many slots each shard must give or take to reach balance with the fewest moves. The
/// caller chooses the slots.
///
/// A shard whose fair share is s = 16384 x weight / total weight gets a target of floor(s) or
/// ceil(s) slots. The number of moves is minimal: each slot without a listed owner moves once, each
/// shard gives up only its surplus, and shards that already have ceil(s) slots are rounded up
/// first.
///
/// Shards are identified by their index in the list. Index `shards.size()` stands for an unlisted
/// or missing owner.
class Imbalance {
 public:
  ///   shares        one number below 2^50 per shard, which replaces its weight. Empty: use weights
  ///   claims        one number for each shard, or none. Where rounding saves no move, the shard
  ///                 whose claim is furthest above its floor is rounded up, or else the first
  ///   precondition  CheckShards accepts `shards`, which outlives this
  Imbalance(const SlotMap& owners, std::span<const WeightedShard> shards,
            std::span<const uint64_t> shares, std::span<const uint32_t> claims = {});

  [[nodiscard]] uint32_t IndexOf(ShardId shard) const;
  /// The index of the slot's owner, after the moves so far.
  [[nodiscard]] uint32_t OwnerOf(uint32_t slot) const { return owner_[slot]; }
  [[nodiscard]] uint32_t NeedOf(uint32_t shard) const { return need_[shard]; }
  [[nodiscard]] uint32_t SurplusOf(uint32_t shard) const { return surplus_[shard]; }
  [[nodiscard]] uint32_t moves_left() const { return missing_; }
  [[nodiscard]] bool is_level() const { return missing_ == 0; }

  /// Precondition: the slot's owner has a surplus, and `to` is below its target.
  void Move(uint32_t slot, uint32_t to);
  /// The moves so far, in their order.
  [[nodiscard]] const std::vector<SlotMove>& moves() const { return moves_; }

 private:
  const SlotMap& owners_;
  std::span<const WeightedShard> shards_;
  std::vector<uint32_t> owner_;
  std::vector<uint32_t> need_;
  std::vector<uint32_t> surplus_;
  uint32_t missing_ = 0;  // the sum of need_
  std::vector<SlotMove> moves_;
};

}  // namespace cloakroom
