#pragma once

#include <cstdint>
#include <optional>

#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/services.h"
#include "store/cluster/rpc/remote_calls.h"

namespace cloakroom {

/// Refuses a command that was queued while another one waited in vain for the shard of `slot`, so
/// that a pipeline waits only once. Without a slot, the command needs all shards.
[[nodiscard]] inline Result<void> CheckNotOverdue(const CommandContext& ctx,
                                                  std::optional<uint32_t> slot) {
  if (ctx.client.wait.is_new() &&
      ctx.services.rpc().calls.HasTimedOut(slot, ctx.client.received_ms))
    return OtherShardUnreachable();
  return {};
}

}  // namespace cloakroom
