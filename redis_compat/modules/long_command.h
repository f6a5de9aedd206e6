#pragma once

#include <algorithm>
#include <cstdint>

#include "redis_compat/command/cluster_control.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"

namespace cloakroom {

/// Prepares a command that visits `elements` keys. The primary of a cluster must renew its right to
/// serve several times a second, which it cannot do during a command. So it asks for a longer right
/// before one that takes long.
///   returns  whether the command must wait for that. Then the handler returns, and runs again
inline bool AwaitsLongLease(CommandContext& ctx, uint64_t elements) {
  constexpr uint64_t kElementsPerMs = 2000;  // a slow machine visits this many
  constexpr TimeMs kShortMs = 100, kLongestMs = 5000;
  ClusterControl* const cluster = ctx.server.cluster;
  const auto busy_ms = static_cast<TimeMs>(elements / kElementsPerMs);
  if (cluster == nullptr || busy_ms < kShortMs) [[likely]]
    return false;
  // No command can wait within a transaction or a script.
  if (ctx.client.in_exec || cluster->MayServeFor(std::min(busy_ms, kLongestMs))) return false;
  ctx.Suspend(await::Event::kNodeAnswered);
  return true;
}

}  // namespace cloakroom
