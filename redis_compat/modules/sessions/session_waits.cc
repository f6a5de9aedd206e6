#include "redis_compat/modules/sessions/session_waits.h"

#include <algorithm>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/cluster_settings.h"
#include "redis_compat/command/cluster/shard_contact.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/dispatch/sessions/late_revocation.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/cluster/logins/user_checks.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

// The longest time for which SESSION.STATS may delay cross-shard logins.
constexpr TimeMs kStatsDelayMaxMs = 250;
constexpr TimeMs kNewOwnerWaitMs = 500;

/// Returns the coordinator of cross-shard logins. Returns nullptr if there is no other shard, on a
/// replica, and during the dry run of a transaction.
CrossShardLogins* LoginsOfPrimary(const CommandContext& ctx) {
  ClusterControl* const cluster = ctx.server.cluster;
  return cluster == nullptr || ctx.shard.following() || ctx.client.multi.is_open
             ? nullptr
             : cluster->logins();
}

/// Sets the command's deadline to `limit_ms` after it began to wait. Returns false if the deadline
/// has passed.
Result<bool> MayWaitUpTo(CommandContext& ctx, TimeMs limit_ms) {
  if (ctx.client.multi.in_exec)
    return Fail(Code::kVerbatim, "TRYAGAIN A transaction or script cannot wait for other shards");
  TimeMs& since_ms = ctx.client.wait.Progress<Wait::Call>().since_ms;
  if (since_ms == 0) since_ms = ctx.shard.steady();
  ctx.client.wait.until_ms = since_ms + limit_ms;
  return ctx.shard.steady() < ctx.client.wait.until_ms;
}

/// Whether the shard of `slot` has been unreachable for a whole wait. Without a slot: any shard.
bool IsOwnerDead(const CommandContext& ctx, std::optional<uint32_t> slot) {
  // In a large cluster, the time comes from the voters' reports, and lacks their time in transit.
  constexpr TimeMs kDeadMs = kOtherShardMs - 500;
  const ClusterControl& cluster = *ctx.server.cluster;
  const Topology& topology = *cluster.topology();
  // Calls between shards take no detour, so a live replica does not make up for its primary.
  const auto is_dead = [&cluster](const TopologyShard* shard) {
    if (shard == nullptr || shard->primary == kNoNode)
      return UnreachableMs(cluster, shard) >= kDeadMs;
    return !cluster.IsBusy(shard->primary) &&
           cluster.LastContact(shard->primary).since_contact_ms >= kDeadMs;
  };
  if (slot) return is_dead(topology.OwnerOf(*slot));
  return std::ranges::any_of(topology.shards, [&](const TopologyShard& shard) {
    return is_dead(&shard) &&
           std::ranges::find(topology.slots, shard.id, &SlotRange::shard) != topology.slots.end();
  });
}

/// No command waits for a move that has already timed out towards a dead shard.
TimeMs PatienceFor(const CommandContext& ctx, const CrossShardLogins::Move& move) {
  return move.is_overdue && IsOwnerDead(ctx, move.slot) ? 0 : kOtherShardMs;
}

}  // namespace

Result<void> AwaitOtherShard(CommandContext& ctx, TimeMs limit_ms) {
  TRY(const bool may_wait, MayWaitUpTo(ctx, limit_ms));
  return may_wait ? ctx.Suspend(await::RemoteCall{ctx.client.id}) : Result<void>();
}

Result<void> AwaitCurrentTopology(CommandContext& ctx, std::string_view ns) {
  const ClusterControl* const cluster = ctx.server.cluster;
  if (LoginsOfPrimary(ctx) == nullptr || cluster->knows_newest_topology() ||
      IsScattered(cluster->topology()->settings, ns))
    return {};
  TRY(const bool may_wait, MayWaitUpTo(ctx, kOtherShardMs));
  if (may_wait) return ctx.Suspend(await::Event::kNodeAnswered);
  return Fail(Code::kVerbatim, "TRYAGAIN The topology of this primary is out of date");
}

Result<bool> AwaitDepartures(CommandContext& ctx, std::string_view ns, std::string_view user) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr) return true;
  const auto move = logins->IsOutgoing(ns, user, ctx.client.id);
  TRY(const bool may_wait, move ? MayWaitUpTo(ctx, PatienceFor(ctx, *move)) : false);
  if (may_wait) {
    // Delay new session moves for longer on each retry, until the moves in progress have time to
    // finish.
    TimeMs waited_ms = ctx.shard.steady() - ctx.client.wait.Progress<Wait::Call>().since_ms;
    if (IsRepeatable(*ctx.command.spec)) waited_ms = std::min(waited_ms, kStatsDelayMaxMs);
    logins->transits().DelayDepartures(ns, user, waited_ms + 1);
    return ctx.Suspend(await::RemoteCall{ctx.client.id});
  }
  if (!user.empty()) TRY_VOID(AwaitCurrentTopology(ctx, ns));
  // Wait while this shard takes over slots. Otherwise a revocation would end their sessions without
  // any shard counting them.
  if (ctx.client.origin.is_forwarded && !ctx.client.multi.in_exec &&
      ctx.server.cluster->takes_over_slots())
    TRY_VOID(AwaitOtherShard(ctx, kNewOwnerWaitMs));
  return !move;
}

Result<bool> AwaitDepartures(CommandContext& ctx, StringSpan tokens) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr || logins->idle()) return true;
  for (const std::string_view token : tokens) {
    const auto move = logins->IsOutgoing(KeyOfToken(token), ctx.client.id);
    if (!move) continue;
    TRY_VOID(AwaitOtherShard(ctx, PatienceFor(ctx, *move)));
    return false;
  }
  return true;
}

bool AsksToConfirm(CommandContext& ctx, std::string_view ns, std::string_view user, Reply& reply) {
  if (!AsksToConfirm(ctx.client, ctx.shard, ns, user, reply.out())) return false;
  ctx.client.options.close_after_reply = true;
  return true;
}

Result<void> CheckNotOverdue(const CommandContext& ctx, std::optional<uint32_t> slot) {
  if (!ctx.client.wait.is_new() || InjectBug(Bug::kCallsWaitSerially)) return {};
  if (IsOwnerDead(ctx, slot) || ctx.services.rpc().calls.HasTimedOut(slot, ctx.client.received_ms))
    return OtherShardUnreachable();
  return {};
}

Result<void> AwaitEvictions(CommandContext& ctx, std::string_view ns, std::string_view user) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  const UserChecks* const checks = logins == nullptr ? nullptr : ctx.server.cluster->user_checks();
  if (checks == nullptr || ctx.client.multi.in_exec || !checks->IsEvicting(ns, user)) return {};
  // Force a retry on all shards, because some may have answered before the eviction. Do it only
  // once, because it also restarts the count that the eviction is waiting for.
  if (ctx.client.wait.Progress<Wait::Call>().since_ms == 0) logins->transits().Record(ns, user);
  TRY(const bool may_wait, MayWaitUpTo(ctx, kOtherShardMs));
  return may_wait ? ctx.RetryAfter(1) : Result<void>();
}

Result<void> AwaitBlocksAnnounced(CommandContext& ctx, std::string_view ns) {
  const CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr || logins->Admit(ns, kBlocksSetting)) return {};
  TRY(const bool may_wait, MayWaitUpTo(ctx, kOtherShardMs));
  return may_wait ? ctx.RetryAfter(1) : OtherShardUnreachable();
}

Result<void> AwaitCheckedLogins(CommandContext& ctx, std::string_view ns, std::string_view user) {
  const CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr) return {};
  if (UserChecks* const checks = ctx.server.cluster->user_checks()) checks->Recheck(ns, user);
  if (!logins->IsAboutToLogIn(ns, user)) return {};
  TRY(const bool may_wait, MayWaitUpTo(ctx, kOtherShardMs));
  return may_wait ? ctx.RetryAfter(1) : OtherShardUnreachable();
}

Result<void> AwaitReplicasToEvict(CommandContext& ctx, std::string_view ns) {
  constexpr TimeMs kRetryMs = 20;
  const SessionSpace& space = ctx.keys.sessions();
  const SessionPolicy& policy = space.PolicyOf(space.FindNamespace(ns));
  if (policy.ack != PolicyAck::kReplicas || ctx.client.multi.is_open) return {};
  const size_t replicas = ctx.shard.replica_acks().CountAt(ctx.shard.newest().epoch, 0);
  if (replicas >= policy.ack_replicas) return {};
  const TimeMs limit_ms = policy.ack_timeout_ms == 0 ? kSpanMsMax : policy.ack_timeout_ms;
  if (MayWaitUpTo(ctx, limit_ms).value_or(false)) return ctx.RetryAfter(kRetryMs);
  return Fail(Code::kVerbatim,
              "NOREPLICAS The login would evict a session, but only {} of {} replicas are "
              "connected: nothing was changed",
              replicas, policy.ack_replicas);
}

Result<void> AwaitOpenSlot(CommandContext& ctx, const SessionKey& key) {
  if (ctx.keys.sessions().IsOpen(key.slot())) return {};
  return ctx.client.multi.in_exec ? SessionIsMigrating() : ctx.Suspend(await::Slot{});
}

Result<void> AwaitDeparture(CommandContext& ctx, const SessionKey& key) {
  constexpr TimeMs kWaitMaxMs = 250;
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (const auto move = logins == nullptr ? std::nullopt : logins->IsOutgoing(key, ctx.client.id))
    TRY_VOID(AwaitOtherShard(ctx, std::min(kWaitMaxMs, PatienceFor(ctx, *move))));
  return SessionIsMigrating();
}

Result<void> AwaitDistinctMark(CommandContext& ctx, const SessionView& session) {
  const ClientState& client = ctx.client;
  if (session.login_changed_at() >= ctx.now && client.wait.until_ms == kNoDeadline &&
      !client.multi.in_exec && !client.multi.is_open && !ctx.shard.following())
    return ctx.RetryAfter(1);
  return {};
}

Result<void> AwaitRecordingUse(CommandContext& ctx) {
  if (ctx.executor.gate().MayWrite()) return {};
  if (ctx.shard.following())
    return Fail(Code::kVerbatim, "READONLY The first use of this token must be on the primary");
  if (ctx.server.clients.paused() != PauseMode::kOff && !ctx.client.multi.in_exec &&
      !ctx.client.multi.is_open)
    return ctx.Suspend(await::Event::kUnpaused);
  return Fail(Code::kVerbatim,
              "TRYAGAIN The first use of this token is a write, which is not possible now");
}

Result<void> AwaitHistoryRecords(CommandContext& ctx) {
  // On a busy server some session is always just expiring, so allow the sweep a little lag.
  constexpr TimeMs kSweepLagMs = 100;
  constexpr TimeMs kSweepWaitMaxMs = 3000;
  const SessionSpace& space = ctx.keys.sessions();
  const TimeMs due = space.table().NextDue();
  const bool lags = space.IsFreeingRevoked() || (due != kNoDeadline && due + kSweepLagMs < ctx.now);
  if (!lags || ctx.client.multi.in_exec || ctx.shard.following()) return {};
  // On a full disk, the log's time may stand still, and expiry with it.
  if (!space.IsFreeingRevoked() && ctx.shard.durability().Refuses()) return {};
  TRY(const bool may_wait, MayWaitUpTo(ctx, kSweepWaitMaxMs));
  if (may_wait) return ctx.RetryAfter(1);
  return Fail(Code::kVerbatim, "TRYAGAIN Many sessions are still being added to the history");
}

std::optional<bool> HasArrivedElsewhere(CommandContext& ctx, const SessionKey& key, bool asks) {
  CrossShardLogins* const logins = LoginsOfPrimary(ctx);
  if (logins == nullptr || logins->idle() || ctx.client.multi.in_exec) return false;
  return logins->HasArrived(key, asks, ctx.client.id);
}

Result<void> ReplyEnded(size_t count, bool is_complete, Reply& reply) {
  if (is_complete) return reply.Integer(static_cast<int64_t>(count));
  return reply.Error(
      Error{Code::kVerbatim,
            "PARTIAL A session was moving to a shard that does not answer: repeat the command"});
}

}  // namespace cloakroom
