#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "store/cluster/ring/slot_map.h"

namespace cloakroom {

/// Strategies for assigning keys to shards.
///   modulo  the key's hash modulo the number of shards
///   ranges  the hash space split into one contiguous arc per shard, in shard id order
///   ring    the natural owner of the key's slot on the ring
///   plan    the owner of the key's slot as assigned by RebalancePlan, starting from no owners
/// A shard's weight scales its residues, arc, virtual nodes or slots. `modulo` and `ranges` hash
/// keys with RingPoint.
enum class Strategy : uint8_t { kModulo, kRanges, kRing, kPlan };
inline constexpr Strategy kStrategies[] = {Strategy::kModulo, Strategy::kRanges, Strategy::kRing,
                                           Strategy::kPlan};

[[nodiscard]] std::string_view StrategyName(Strategy strategy);
[[nodiscard]] std::optional<Strategy> StrategyNamed(std::string_view name);

/// Maps keys to shards by one Strategy.
class Sharding {
 public:
  virtual ~Sharding() = default;

  /// Returns the shard that owns `key`. `modulo` and `ranges` hash the key and search the
  /// shards, while `ring` and `plan` compute a CRC16 and read one table entry.
  [[nodiscard]] virtual ShardId OwnerOf(std::string_view key) const = 0;

  /// Redistributes the keys over `shards`. If CheckShards rejects them, nothing changes.
  [[nodiscard]] virtual Result<void> Reshard(std::span<const WeightedShard> shards) = 0;
};

/// Returns a Sharding with no shards, so call Reshard first. See HashRing for `vnodes`.
[[nodiscard]] std::unique_ptr<Sharding> MakeSharding(Strategy strategy,
                                                     uint32_t vnodes = kVirtualNodes);

}  // namespace cloakroom
