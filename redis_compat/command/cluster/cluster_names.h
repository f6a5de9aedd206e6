#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/cluster/topology/topology.h"

namespace cloakroom {

// Node ids and port numbers as Redis Cluster clients expect them.

/// The default offset from `port` to the port for other nodes.
inline constexpr uint16_t kClusterPortDistance = 10000;
/// The default offset from `port` to the port for cluster-aware clients.
inline constexpr uint16_t kClusterClientDistance = 1000;

/// The length of a Redis node id, which clients rely on.
inline constexpr size_t kNodeIdDigits = 40;

/// Formats an id as 16 hex digits, padded on the right with zeros to kNodeIdDigits.
[[nodiscard]] std::string NodeIdText(NodeId id);

/// Parses a full id or its first 16 digits, ignoring case. Returns nullopt for anything else.
[[nodiscard]] std::optional<NodeId> ParseNodeId(std::string_view text);

}  // namespace cloakroom
