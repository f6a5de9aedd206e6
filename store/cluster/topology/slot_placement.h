#pragma once

#include <cstdint>
#include <string_view>

#include "store/cluster/ring/hash_ring.h"
#include "store/cluster/topology/features.h"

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
/// The only placement of builds before 7.
inline constexpr SlotPlacement kPlaceByDenseRing{"ring-256", kVirtualNodes};

/// The placement in effect. Older builds ignore the setting, so their placement overrides it:
/// shards with different plans would move too many slots.
[[nodiscard]] inline SlotPlacement SlotPlacementOf(const Topology& topology) {
  if (!AllSupport(topology, Feature::kSlotRanges)) return kPlaceByDenseRing;
  const auto found = topology.settings.find(kPlacementSetting);
  if (found != topology.settings.end() && AllSupport(topology, Feature::kRingPlacement))
    for (const SlotPlacement& each : {kPlaceByRing, kPlaceByDenseRing})
      if (found->second == each.setting) return each;
  return kPlaceByRanges;
}

/// Keeps a cluster on the ring when its last node before build 7 has been upgraded. A single shard
/// has no layout to keep, and gets the default.
inline void KeepRingAfterUpgrade(Topology& next, const TopologyNode& before) {
  if (Supports(before, Feature::kSlotRanges) || !AllSupport(next, Feature::kRingPlacement)) return;
  next.settings.emplace(kPlacementSetting,
                        (next.shards.size() > 1 ? kPlaceByDenseRing : kPlaceByRing).setting);
}

}  // namespace cloakroom
