#pragma once

#include <cstdint>
#include <string>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"

namespace cloakroom {

/// Whether links between nodes use TLS. If so, the ports below derive from tls-port, not `port`.
[[nodiscard]] bool ClusterHasTls(const Settings& settings);

/// Returns the port for links between nodes: cluster-port, or else `port` + 10000.
/// Precondition: CheckClusterSettings has succeeded.
[[nodiscard]] uint16_t ClusterPortOf(const Settings& settings);

/// Returns the port for cluster-aware clients: cluster-client-port, or else `port` + 1000, or 0
/// (none) if `port` is 0. Precondition: CheckClusterSettings has succeeded.
[[nodiscard]] uint16_t ClusterClientPortOf(const Settings& settings);

/// Returns the host to advertise to nodes and clients: the announced one, or else the first
/// `bind` address reachable from other machines, or else 127.0.0.1. Precondition:
/// CheckClusterSettings has succeeded.
[[nodiscard]] std::string ClusterHostOf(const Settings& settings);

/// Checks that the cluster options are consistent with each other and with the other options.
///   errors  kInvalid  the message names the options and the fix
[[nodiscard]] Result<void> CheckClusterSettings(const Settings& settings);

}  // namespace cloakroom
