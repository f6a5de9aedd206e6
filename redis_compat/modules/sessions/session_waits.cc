#include "redis_compat/modules/sessions/session_waits.h"

#include <algorithm>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/late_revocation.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/user_checks.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

constexpr TimeMs kStatsDelayMaxMs = 250;  // logins between shards wait behind SESSION.STATS
constexpr TimeMs kNewOwnerWaitMs = 500;

/// nullptr: there is no other shard, this is a replica, or EXEC is only probing its queue.
CrossShardLogins* LoginsOfPrimary(const CommandContext& ctx) {
  ClusterControl* const cluster = ctx.server.cluster;
  return cluster == nullptr || ctx.shard.following() || ctx.client.in_multi ? nullptr
                                                                            : cluster->logins();
}

/// Suspends the command, unless it has waited for `limit_ms` in all. Returns how long it has
/// waited.
Result<TimeMs> SuspendUpTo(CommandContext& ctx, TimeMs limit_ms) {
  if (ctx.client.in_exec)
    return Fail(Code::kVerbatim, "TRYAGAIN A transaction or script cannot wait for other shards");
  TimeMs& since_ms = ctx.client.wait.Progress<Wait::Call>().since_ms;
  if (since_ms == 0) since_ms = ctx.shard.steady();
  ctx.client.wait.until_ms = since_ms + limit_ms;
  if (ctx.shard.steady() < ctx.client.wait.until_ms) ctx.Suspend(await::RemoteCall{ctx.client.id});
  return ctx.shard.steady() - since_ms;
}

}  // namespace

Result<void> AwaitCurrentTopology(CommandContext& ctx, std::string_view ns) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (LoginsOfPrimary(ctx) == nullptr || cluster->knows_newest_topology() ||
      IsScattered(cluster->topology()->settings, ns))
    return {};
  TRY_VOID(SuspendUpTo(ctx, kOtherShardMs));
  if (!ctx.suspended())
    return Fail(Code::kVerbatim, "TRYAGAIN The topology of this primary is out of date");
  ctx.Suspend(await::Event::kNodeAnswered);
  return {};
}

Result<bool> AwaitDepartures(CommandContext& ctx, std::string_view ns, std::string_view user) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr) return true;
  if (!user.empty()) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  // A revocation would end the sessions of slots that have just arrived, and no shard count them.
  if (ctx.client.is_forwarded && !ctx.client.in_exec && ctx.server.cluster->takes_over_slots())
    TRY_VOID(SuspendUpTo(ctx, kNewOwnerWaitMs));
  if (!logins->IsLeaving(ns, user, ctx.client.id)) return true;
  TRY(TimeMs waited_ms, SuspendUpTo(ctx, kOtherShardMs));
  if (IsRepeatable(*ctx.command.spec)) waited_ms = std::min(waited_ms, kStatsDelayMaxMs);
  // The delay grows until it outlasts the departures in progress.
  if (ctx.suspended()) logins->transits().DelayDepartures(ns, user, waited_ms + 1);
  return false;
}

Result<bool> AwaitDepartures(CommandContext& ctx, WordSpan tokens) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr || logins->idle()) return true;
  for (const std::string_view token : tokens) {
    if (!logins->IsLeaving(KeyOfToken(token), ctx.client.id)) continue;
    TRY_VOID(SuspendUpTo(ctx, kOtherShardMs));
    return false;
  }
  return true;
}

bool AsksToConfirm(CommandContext& ctx, std::string_view ns, std::string_view user, Reply& reply) {
  if (!AsksToConfirm(ctx.client, ctx.shard, ctx.server.cluster, ns, user, reply.out()))
    return false;
  ctx.client.close_after_reply = true;
  return true;
}

void AwaitEvictions(CommandContext& ctx, std::string_view ns, std::string_view user) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  const UserChecks* const checks = logins == nullptr ? nullptr : ctx.server.cluster->user_checks();
  if (checks == nullptr || ctx.client.in_exec || !checks->IsEvicting(ns, user)) return;
  logins->transits().Note(ns, user);  // other shards may have answered already
  if (SuspendUpTo(ctx, kOtherShardMs) && ctx.suspended()) ctx.RetryAfter(1);
}

Result<void> AwaitReplicasToEvict(CommandContext& ctx, std::string_view ns) {
  constexpr TimeMs kRetryMs = 20;
  const SessionSpace& space = ctx.keys.sessions();
  const SessionPolicy& policy = space.PolicyOf(space.FindNamespace(ns));
  if (policy.ack != PolicyAck::kReplicas || ctx.client.in_multi) return {};
  const size_t replicas = ctx.shard.replica_acks().CountAt(ctx.shard.newest().epoch, 0);
  if (replicas >= policy.ack_replicas) return {};
  if (!ctx.client.in_exec)
    TRY_VOID(SuspendUpTo(ctx, policy.ack_timeout_ms == 0 ? kSpanMsMax : policy.ack_timeout_ms));
  if (!ctx.suspended())
    return Fail(Code::kVerbatim,
                "NOREPLICAS The login would evict a session, but only {} of {} replicas are "
                "connected: nothing was changed",
                replicas, policy.ack_replicas);
  ctx.RetryAfter(kRetryMs);
  return {};
}

Result<void> AwaitDeparture(CommandContext& ctx, const SessionKey& key) {
  constexpr TimeMs kWaitMaxMs = 250;
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins != nullptr && logins->IsLeaving(key, ctx.client.id))
    TRY_VOID(SuspendUpTo(ctx, kWaitMaxMs));
  if (ctx.suspended()) return {};
  return Fail(Code::kVerbatim, "TRYAGAIN A session is migrating to another shard");
}

bool AwaitDistinctMark(CommandContext& ctx, const SessionView& session) {
  const ClientState& client = ctx.client;
  if (session.login_changed_at() >= ctx.now && client.wait.until_ms == kNoDeadline &&
      !client.in_exec && !client.in_multi && !ctx.shard.following())
    ctx.RetryAfter(1);
  return ctx.suspended();
}

bool HasArrivedElsewhere(CommandContext& ctx, const SessionKey& key, bool asks) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr || logins->idle() || ctx.client.in_exec) return false;
  const std::optional<bool> has_arrived = logins->HasArrived(key, asks, ctx.client.id);
  if (!has_arrived) static_cast<void>(SuspendUpTo(ctx, kSecondMs));
  return has_arrived.value_or(false);
}

Result<void> ReplyEnded(size_t count, bool is_complete, Reply& reply) {
  if (is_complete) return reply.Integer(static_cast<int64_t>(count));
  return reply.Error(
      Error{Code::kVerbatim,
            "PARTIAL A session was moving to a shard that does not answer: repeat the command"});
}

}  // namespace cloakroom
