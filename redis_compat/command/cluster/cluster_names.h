#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/cluster/topology/topology.h"

namespace cloakroom {

// How clients of a Redis Cluster name its nodes.

/// How much higher than `port` the port for other nodes is, unless an option sets it.
inline constexpr uint16_t kClusterPortDistance = 10000;
/// How much higher than `port` the port for cluster-aware clients is, unless an option sets it.
inline constexpr uint16_t kClusterClientDistance = 1000;

/// How many digits an id has in Redis. Clients rely on it.
inline constexpr size_t kNodeIdDigits = 40;

/// An id in hex, as long as those of Redis. Its 16 digits come first, and zeros follow.
[[nodiscard]] std::string NodeIdText(NodeId id);

/// Reads the text of an id, or only its first 16 digits, in letters of any case.
///   returns  nullopt if `text` is neither
[[nodiscard]] std::optional<NodeId> ParseNodeId(std::string_view text);

}  // namespace cloakroom
