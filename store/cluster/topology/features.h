#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "store/base/result.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// The build that this node announces in the topology, and in its greetings.
inline constexpr uint32_t kNodeBuild = 14;
/// The build of the last release, which is the oldest that may run beside this one.
inline constexpr uint32_t kOldestNodeBuild = 13;
inline constexpr std::string_view kOldestRelease = "0.7.0";

/// Ops, messages and settings that the last release lacks. Each value is the first build with
/// support. A gate lives for one release: raising kOldestNodeBuild deletes every value up to it.
enum class Feature : uint8_t {
  kBindings = 14,  // database bindings, chosen timeouts, `preset enforce`, and snapshot format 9
};

[[nodiscard]] inline bool Supports(const TopologyNode& node, Feature feature) {
  return node.build >= static_cast<uint32_t>(feature);
}
[[nodiscard]] inline bool AllSupport(const Topology& topology, Feature feature) {
  return std::ranges::all_of(
      topology.nodes, [feature](const TopologyNode& node) { return Supports(node, feature); });
}
/// Fails with a message that starts with `what_needs` if a node lacks `feature`. nullptr succeeds.
[[nodiscard]] inline Result<void> CheckSupport(const Topology* topology, Feature feature,
                                               std::string_view what_needs) {
  if (topology == nullptr) return {};
  for (const TopologyNode& node : topology->nodes)
    if (!Supports(node, feature))
      return Fail(Code::kUnavailable, "{} a version after {} on all nodes: upgrade {}:{}",
                  what_needs, kOldestRelease, node.host, node.port);
  return {};
}

}  // namespace cloakroom
