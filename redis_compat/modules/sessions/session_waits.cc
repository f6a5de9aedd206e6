#include "redis_compat/modules/sessions/session_waits.h"

#include <algorithm>

#include "redis_compat/command/cluster_control.h"
#include "redis_compat/command/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "store/cluster/logins/cross_shard_logins.h"

namespace cloakroom {
namespace {

constexpr TimeMs kStatsWaitMs = 100;  // logins between shards wait behind SESSION.STATS

/// nullptr: there is no other shard, this is a replica, or EXEC is only probing its queue.
CrossShardLogins* LoginsOfPrimary(const CommandContext& ctx) {
  ClusterControl* const cluster = ctx.server.cluster;
  return cluster == nullptr || ctx.shard.following() || ctx.client.in_multi ? nullptr
                                                                            : cluster->logins();
}

/// Suspends the command for a moment, unless it began to poll `limit_ms` ago.
Result<void> PollAgain(CommandContext& ctx, TimeMs limit_ms) {
  if (ctx.client.in_exec)
    return Fail(Code::kVerbatim, "TRYAGAIN A transaction or script cannot wait for other shards");
  TimeMs& until_ms = ctx.client.wait.Progress<Wait::Call>().retry_until_ms;
  if (until_ms == 0) until_ms = ctx.shard.steady() + limit_ms;
  if (ctx.shard.steady() < until_ms) ctx.RetryAfter(1);
  return {};
}

}  // namespace

Result<void> AwaitCurrentTopology(CommandContext& ctx, std::string_view ns) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (LoginsOfPrimary(ctx) == nullptr || cluster->knows_newest_topology() ||
      IsScattered(cluster->topology()->settings, ns))
    return {};
  TRY_VOID(PollAgain(ctx, kOtherShardMs));
  if (ctx.suspended()) return {};
  return Fail(Code::kVerbatim, "TRYAGAIN The topology of this primary is out of date");
}

Result<bool> AwaitDepartures(CommandContext& ctx, std::string_view ns, std::string_view user) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr) return true;
  if (!user.empty()) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  if (!logins->IsLeaving(ns, user)) return true;
  TRY_VOID(PollAgain(ctx, IsRepeatable(*ctx.command.spec) ? kStatsWaitMs : kOtherShardMs));
  logins->transits().DelayDepartures(ns, user, SessionTransits::DelayAfter(0));
  return false;
}

Result<bool> AwaitDepartures(CommandContext& ctx, WordSpan tokens) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  const auto is_parked = [logins](std::string_view token) {
    return logins->IsParked(KeyOfToken(token));
  };
  if (logins == nullptr || logins->idle() || std::ranges::none_of(tokens, is_parked)) return true;
  TRY_VOID(PollAgain(ctx, kOtherShardMs));
  return false;
}

Result<void> ReplyEnded(size_t count, bool is_complete, Reply& reply) {
  if (is_complete) return reply.Integer(static_cast<int64_t>(count));
  return reply.Error(
      Error{Code::kVerbatim,
            "PARTIAL A session was moving to a shard that does not answer: repeat the command"});
}

}  // namespace cloakroom
