#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "store/cluster/failover/attendance.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The largest cluster that the tests run. The manual and the chart name the same number.
inline constexpr size_t kTestedNodesMax = 256;

/// Empty unless the cluster has more nodes than were tested.
[[nodiscard]] std::string SizeWarning(const Topology& topology);

/// Tells people of replicas and votes that would be lost together, and that the cluster cannot move
/// apart by itself. Says nothing of machines if there is only one, nor of zones if there is only
/// one: then nobody expects to survive its loss.
[[nodiscard]] std::vector<std::string> PlacementWarnings(const Topology& topology,
                                                         SilenceOf silent_ms);

}  // namespace cloakroom
