#pragma once

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"

namespace cloakroom {

/// Holds the reply to a promotion as long as that of a write. Just after a full sync, a restart
/// would not find the data yet. A disk that is known to fail must not keep the reply back for ever.
inline void HoldPromotionReply(CommandContext& ctx) {
  const PersistenceStatus status = ctx.server.persistence.status();
  if (status.last_save_good && status.disk_state == DiskState::kOk)
    ctx.executor.acks().AskFor(ctx.shard.durability().promised());
}

}  // namespace cloakroom
