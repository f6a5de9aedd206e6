#include "redis_compat/modules/sessions/session_backlog.h"

#include <variant>

#include "redis_compat/command/server_control.h"

namespace cloakroom {
namespace {

constexpr TimeMs kRetryMs = 1;
constexpr TimeMs kPostponedMaxMs = kMinuteMs;  // an overloaded server may never catch up
constexpr TimeMs kSweepStartMs = 250;  // a replica sweeps once its primary has logged the time

}  // namespace

void Postpone(CommandContext& ctx) {
  Wait& wait = ctx.client.wait;
  if (wait.postponed_ms == 0) wait.postponed_ms = ctx.shard.steady();
  // The delay must not count as a timeout of another shard.
  if (auto* const call = std::get_if<Wait::Call>(&wait.progress)) call->since_ms = 0;
  ctx.RetryAfter(kRetryMs);
}

bool MayPostponeAgain(const CommandContext& ctx) {
  const SessionSpace& space = ctx.keys.sessions();
  const TimeMs logged = ctx.shard.newest().time_ms;
  const bool lacks_records =
      ctx.shard.following() && ctx.now - logged >= kSweepStartMs && !space.HasExpiryBacklog(logged);
  const bool sweeps = ctx.server.clients.paused() == PauseMode::kOff && !lacks_records;
  const bool is_stuck = !sweeps && space.HasExpiryBacklog(ctx.now);
  return ctx.shard.steady() - ctx.client.wait.postponed_ms <
         (is_stuck ? kSweepStartMs : kPostponedMaxMs);
}

}  // namespace cloakroom
