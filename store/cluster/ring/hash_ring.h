#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "store/cluster/ring/shard_list.h"

namespace cloakroom {

/// Virtual nodes per shard of weight one, for `cloakroom-cli ring` and the placement `ring-256`.
/// Shares then vary by about 1/sqrt(256) = 6 %. New clusters use only 8: see kPlaceByRing.
inline constexpr uint32_t kVirtualNodes = 256;

/// The most that --vnodes accepts, and the most points that a ring may have in all (256 MiB).
inline constexpr uint32_t kVirtualNodesMax = 1 << 16;
inline constexpr uint64_t kRingPointsMax = 1 << 24;

/// The point of `bytes` on the circle: XXH3-64 with seed 0 (`xxhsum -H3` prints the same). Nodes of
/// different versions must agree on it, so it never changes.
[[nodiscard]] uint64_t RingPoint(std::string_view bytes);

/// How many virtual nodes a weight gets: `per_weight` x weight, rounded to the nearest. At least
/// one, unless the weight is 0.
[[nodiscard]] uint32_t VirtualNodesOf(Weight weight, uint32_t per_weight = kVirtualNodes);

/// The circle of points 0 .. 2^64-1 with the virtual nodes of some shards on it (Karger et al.,
/// "Consistent hashing and random trees", 1997). Virtual node i of shard s stands at
/// RingPoint("s/i"), both in decimal. A shard owns the arcs that end at its virtual nodes:
///
///        arc of s2         arc of s1        arc of s2
///   ----(------------- s2](---------- s1](------------ s2](---->  clockwise, 2^64-1 then 0
///
/// A joining shard therefore only gains points, and a departing one only loses them. No other point
/// changes its owner. Increasing a weight only adds virtual nodes.
class HashRing {
 public:
  struct VirtualNode {
    uint64_t point = 0;
    ShardId shard = kNoShard;
  };

  /// Cost: O(n log n) in the virtual nodes, about 0.2 ms for ten shards.
  ///   precondition  no shard is listed twice; `vnodes` (for weight one) is above 0
  explicit HashRing(std::span<const WeightedShard> shards, uint32_t vnodes = kVirtualNodes);

  /// The owner of `point`: the shard of the first virtual node at or after it, clockwise. kNoShard
  /// if the ring is empty. Cost: a binary search.
  [[nodiscard]] ShardId OwnerOf(uint64_t point) const;
  /// The first virtual node at or after `point`. Precondition: the ring is not empty.
  [[nodiscard]] const VirtualNode& NextNode(uint64_t point) const;

  /// The virtual nodes, sorted by point and then by shard.
  [[nodiscard]] std::span<const VirtualNode> nodes() const { return nodes_; }

 private:
  std::vector<VirtualNode> nodes_;
};

}  // namespace cloakroom
