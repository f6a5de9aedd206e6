#pragma once

#include <cstdint>
#include <string>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"

namespace cloakroom {

/// Whether a node must speak TLS with the others, and counts its ports from tls-port.
[[nodiscard]] bool ClusterHasTls(const Settings& settings);

/// The port on which a cluster's node listens for the others: cluster-port, or 10000 above `port`.
/// If the cluster has TLS, tls-port takes the place of `port`, here and in ClusterClientPortOf.
/// Precondition: CheckClusterSettings has succeeded.
[[nodiscard]] uint16_t ClusterPortOf(const Settings& settings);

/// The port for cluster-aware clients: cluster-client-port, or 1000 above `port`. 0: `port` is 0,
/// so there is none. Precondition: CheckClusterSettings has succeeded.
[[nodiscard]] uint16_t ClusterClientPortOf(const Settings& settings);

/// The host that other nodes and clients are told to reach this node: what it announces, or else
/// the first address of `bind` that other machines can reach, or else 127.0.0.1. Precondition:
/// CheckClusterSettings has succeeded.
[[nodiscard]] std::string ClusterHostOf(const Settings& settings);

/// Checks that the options of a cluster do not contradict each other, or other options.
///   errors  kInvalid  the message names the options, and what to do
[[nodiscard]] Result<void> CheckClusterSettings(const Settings& settings);

}  // namespace cloakroom
