#pragma once

#include <cstdint>
#include <string_view>

#include "store/cluster/ring/hash_ring.h"

namespace cloakroom {

/// How a rebalance chooses the slots that move.
struct SlotPlacement {
  std::string_view setting;
  uint32_t virtual_nodes = 0;  // of an average shard; 0: adjacent slots move, without a ring

  [[nodiscard]] bool uses_ring() const { return virtual_nodes > 0; }
  [[nodiscard]] std::string_view name() const { return uses_ring() ? "ring" : "ranges"; }
};

inline constexpr char kPlacementSetting[] = "placement";

/// The default. Plans balance exactly, so more virtual nodes would only lengthen CLUSTER SLOTS.
inline constexpr SlotPlacement kPlaceByRing{"ring", 8};
inline constexpr SlotPlacement kPlaceByRanges{"ranges", 0};
/// A placement that stored topologies may have, but that cannot be chosen.
inline constexpr SlotPlacement kPlaceByDenseRing{"ring-256", kVirtualNodes};

/// The placement in effect.
[[nodiscard]] inline SlotPlacement SlotPlacementOf(const Topology& topology) {
  const auto found = topology.settings.find(kPlacementSetting);
  if (found != topology.settings.end())
    for (const SlotPlacement& each : {kPlaceByRing, kPlaceByDenseRing})
      if (found->second == each.setting) return each;
  return kPlaceByRanges;
}

}  // namespace cloakroom
