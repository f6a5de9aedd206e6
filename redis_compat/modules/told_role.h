#pragma once

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"

namespace cloakroom {

/// Whether INFO and HELLO tell this client that the node is a master, whatever its role. At `port`
/// any node takes writes, but some libraries send none to a replica.
[[nodiscard]] inline bool PosesAsMaster(const CommandContext& ctx) {
  const ClusterControl* const cluster = ctx.server.cluster;
  return cluster != nullptr && !ctx.client.origin.cluster_aware &&
         kRoleMaster.IsOn(cluster->topology());
}

}  // namespace cloakroom
