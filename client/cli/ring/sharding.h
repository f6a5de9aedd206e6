#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// The ways to decide which shard owns a key.
///   modulo  the key's hash modulo the number of shards
///   ranges  the hash space cut into equal arcs, one for each shard, in the order of their ids
///   ring    the natural owner of the key's slot on the ring
///   plan    the owner of the key's slot; RebalancePlan changes owners, beginning with none
/// A weight makes a shard's residues, arc, virtual nodes or slots so many times larger. modulo and
/// ranges hash a key with RingPoint.
enum class Strategy : uint8_t { kModulo, kRanges, kRing, kPlan };
inline constexpr Strategy kStrategies[] = {Strategy::kModulo, Strategy::kRanges, Strategy::kRing,
                                           Strategy::kPlan};

[[nodiscard]] std::string_view StrategyName(Strategy strategy);
[[nodiscard]] std::optional<Strategy> StrategyNamed(std::string_view name);

/// One way to shard, over some shards.
class Sharding {
 public:
  virtual ~Sharding() = default;

  /// Cost: modulo and ranges hash the key and search the shards. ring and plan compute its CRC16
  /// and read one table entry.
  [[nodiscard]] virtual ShardId OwnerOf(std::string_view key) const = 0;

  /// Distributes the keys over `shards` from now on. After an error (those of CheckShards) nothing
  /// has changed.
  [[nodiscard]] virtual Result<void> Reshard(std::span<const WeightedShard> shards) = 0;
};

/// A way to shard that has no shards yet: call Reshard first. For `vnodes` see HashRing.
[[nodiscard]] std::unique_ptr<Sharding> MakeSharding(Strategy strategy,
                                                     uint32_t vnodes = kVirtualNodes);

}  // namespace cloakroom
