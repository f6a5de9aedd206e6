#pragma once

#include "redis_compat/command/context.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Suspends a command that has exceeded its WorkLimit, so that it is retried shortly.
void Postpone(CommandContext& ctx);
/// Whether a command that has been postponed should wait further for the backlog to shrink.
[[nodiscard]] bool MayPostponeAgain(const CommandContext& ctx);

/// Runs a handler that needs the exact counts of a namespace under a WorkLimit, and postpones the
/// command if it exceeds that. Transactions and scripts cannot wait, so they have no limit.
template <Handler kHandler>
Result<void> Limited(CommandContext& ctx, Args args, Reply& reply) {
  WorkLimit& work = ctx.keys.sessions().work();
  if (!ctx.client.in_exec && !ctx.shard.time_held() &&
      (ctx.client.wait.postponed_ms == 0 || MayPostponeAgain(ctx)))
    work.Begin(ctx.now);
  Result<void> done = kHandler(ctx, args, reply);
  if (!work.End()) [[unlikely]] {
    Postpone(ctx);
    done = {};
  }
  return done;
}

}  // namespace cloakroom
