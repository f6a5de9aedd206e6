#pragma once

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"

namespace cloakroom {

/// Whether INFO and HELLO report this node to the client as a master, whatever its real role. Any
/// node accepts writes on `port`, but some libraries refuse to send them to a replica.
[[nodiscard]] inline bool PosesAsMaster(const CommandContext& ctx) {
  const ClusterControl* const cluster = ctx.server.cluster;
  return cluster != nullptr && !ctx.client.origin.cluster_aware &&
         kRoleMaster.IsOn(cluster->topology());
}

}  // namespace cloakroom
