// REPLICAOF, FAILOVER, ROLE, WAIT, WAITAOF and REPLICATE.

#include <algorithm>
#include <optional>

#include "redis_compat/command/blocking.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/server/promotion_reply.h"
#include "redis_compat/routing/merge.h"
#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

using Link = ReplicationStatus::Link;

Result<void> SetPrimary(CommandContext& ctx, std::string_view host, uint16_t port) {
  return ctx.executor.transactions().ChangeRole(
      ctx.client, [&] { return ctx.server.replication.ReplicaOf(host, port); });
}

/// REPLICAOF host port | NO ONE -> OK
Result<void> ReplicaOf(CommandContext& ctx, Args args, Reply& reply) {
  const ReplicationStatus before = ctx.server.replication.status();
  // If a failover has left it unclear which node is the primary, this node is a replica, and
  // REPLICAOF resolves the situation.
  const bool fails_over = before.failover != FailoverState::kNone;
  if (fails_over && !before.is_replica)
    return Fail(Code::kInvalid, "REPLICAOF not allowed while failing over.");
  if (args.Is(1, "NO") && args.Is(2, "ONE")) {
    if (!before.is_replica) return reply.Ok();
    TRY_VOID(SetPrimary(ctx, "", 0));
    HoldPromotionReply(ctx);
    return reply.Ok();
  }
  TRY(const int64_t port, args.Integer(2, "Invalid master port"));
  if (port <= 0 || port > 65535) return Fail(Code::kInvalid, "Invalid master port");
  if (const std::string_view fault = HostNameFault(args[1]); !fault.empty())
    return Fail(Code::kInvalid, "Invalid master host: {}", fault);
  if (before.is_replica && !before.stopped && !fails_over && before.primary_host == args[1] &&
      before.primary_port == port)
    return reply.Simple("OK Already connected to specified master");
  TRY_VOID(SetPrimary(ctx, args[1], static_cast<uint16_t>(port)));
  return reply.Ok();
}

Result<FailoverRequest> ParseFailover(Args args) {
  FailoverRequest request;
  for (size_t at = 1; at < args.size(); ++at) {
    if (args.Is(at, "TIMEOUT") && at + 1 < args.size() && request.timeout_ms == 0) {
      TRY(request.timeout_ms, args.Integer(++at));
      if (request.timeout_ms <= 0)
        return Fail(Code::kInvalid, "FAILOVER timeout must be greater than 0");
    } else if (args.Is(at, "TO") && at + 2 < args.size() && !request.target) {
      TRY(const int64_t port, args.Integer(at + 2));
      // A port out of range matches no replica.
      const bool is_port = port > 0 && port <= UINT16_MAX;
      request.target = {std::string(args[at + 1]), static_cast<uint16_t>(is_port ? port : 0)};
      at += 2;
    } else if (args.Is(at, "FORCE") && !request.forced) {
      request.forced = true;
    } else {
      return Fail(Code::kInvalid, "syntax error");
    }
  }
  return request;
}

/// Returns why no replica can take over for this request, or an empty string if one can.
std::string WhyNobodyTakesOver(const ReplicationStatus& status, const FailoverRequest& request) {
  bool is_replica = false;
  std::string_view turned_away;
  for (const ReplicationStatus::Replica& replica : status.replicas) {
    if (request.target && *request.target != PeerAddress{replica.host, replica.port}) continue;
    is_replica = true;
    if (!replica.online && request.target) continue;
    turned_away = replica.login_refusal;
    if (turned_away.empty()) return {};
  }
  if (!turned_away.empty())
    return "FAILOVER is not possible, because this server could not log in to the new primary: " +
           std::string(turned_away);
  if (!is_replica) return "FAILOVER target HOST and PORT is not a replica.";
  return "FAILOVER target replica is not online.";
}

/// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT ms] -> OK, without waiting for the failover.
Result<void> Failover(CommandContext& ctx, Args args, Reply& reply) {
  if (ctx.server.cluster != nullptr)
    return Fail(
        Code::kUnavailable,
        "FAILOVER is not possible in a cluster: CLUSTER FAILOVER makes a replica the primary");
  if (args.size() == 2 && args.Is(1, "ABORT")) {
    if (ctx.server.replication.status().failover == FailoverState::kNone)
      return Fail(Code::kInvalid, "No failover in progress.");
    TRY_VOID(ctx.executor.transactions().ChangeRole(
        ctx.client, [&ctx] { return ctx.server.replication.AbortFailover(); }));
    return reply.Ok();
  }
  TRY(const FailoverRequest request, ParseFailover(args));
  const ReplicationStatus status = ctx.server.replication.status();
  if (status.failover != FailoverState::kNone)
    return Fail(Code::kInvalid, "FAILOVER already in progress.");
  if (status.is_replica)
    return Fail(Code::kInvalid, "FAILOVER is not valid when server is a replica.");
  if (status.replicas.empty()) return Fail(Code::kInvalid, "FAILOVER requires connected replicas.");
  if (request.forced && (request.timeout_ms == 0 || !request.target))
    return Fail(Code::kInvalid,
                "FAILOVER with force option requires both a timeout and target HOST and IP.");
  if (const std::string reason = WhyNobodyTakesOver(status, request); !reason.empty())
    return Fail(Code::kInvalid, "{}", reason);
  ctx.server.replication.BeginFailover(request);
  return reply.Ok();
}

std::string_view LinkName(Link link) {
  switch (link) {
    case Link::kConnect:
      return "connect";
    case Link::kConnecting:
      return "connecting";
    case Link::kHandshake:
      return "handshake";
    case Link::kSync:
      return "sync";
    case Link::kConnected:
      return "connected";
  }
  return "unknown";
}

/// ROLE -> on a primary, "master", its offset and its replicas. On a replica, "slave", the
/// primary's host and port, the link's state and the offset.
Result<void> AnswerRole(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ReplicationStatus status = ctx.server.replication.status();
  if (status.is_replica) {
    reply.Array(5);
    reply.Bulk("slave");
    reply.Bulk(status.primary_host);
    reply.Integer(status.primary_port);
    reply.Bulk(LinkName(status.link));
    const bool knows = status.link == Link::kConnected;
    return reply.Integer(knows ? static_cast<int64_t>(status.newest) : -1);
  }
  reply.Array(3);
  reply.Bulk("master");
  reply.Integer(static_cast<int64_t>(status.newest));
  const auto online = [](const ReplicationStatus::Replica& replica) { return replica.online; };
  reply.Array(
      static_cast<size_t>(std::count_if(status.replicas.begin(), status.replicas.end(), online)));
  for (const ReplicationStatus::Replica& replica : status.replicas) {
    if (!replica.online) continue;
    reply.Array(3);
    reply.Bulk(replica.host);
    reply.Bulk(std::to_string(replica.port));
    reply.Bulk(std::to_string(replica.applied));
  }
  return {};
}

/// Suspends the command unless `enough` is true or the timeout has passed. A timeout of 0 means no
/// limit. Commands in a transaction or script never wait.
Result<void> AwaitEnough(CommandContext& ctx, bool enough, int64_t timeout_ms) {
  if (enough || ctx.client.multi.in_exec) return {};
  TimeMs& until_ms = ctx.client.wait.until_ms;
  if (until_ms == kNoDeadline)
    until_ms = ctx.shard.steady() +
               (timeout_ms == 0 ? kTimeoutMaxMs : std::min(timeout_ms, kTimeoutMaxMs));
  if (ctx.shard.steady() >= until_ms) return {};
  return ctx.Suspend(await::Event::kAcknowledged);
}

Result<int64_t> Timeout(Args args, size_t at) {
  TRY(const int64_t timeout_ms, args.Integer(at, "timeout is not an integer or out of range"));
  if (timeout_ms < 0) return Fail(Code::kInvalid, "timeout is negative");
  return timeout_ms;
}

Result<void> RefuseOnReplica(const CommandContext& ctx, std::string_view name) {
  if (!ctx.server.replication.status().is_replica) return {};
  return Fail(Code::kInvalid,
              "{} cannot be used with replica instances. Please also note that since Redis 4.0 if "
              "a replica is configured to be writable (which is not the default) writes to "
              "replicas are just local and are not propagated.",
              name);
}

/// Determines which write the client's WAIT refers to. Returns false if a failover has lost it.
bool HasWrites(const CommandContext& ctx) {
  ClientState& client = ctx.client;
  if (client.LossNow() != WriteLoss::kNone) {
    client.reply.loss = WriteLoss::kReported;
    client.reply.written = 0;
    return false;
  }
  if (client.origin.is_loopback && client.wait.until_ms == kNoDeadline)
    client.reply.written = ctx.shard.last_change();
  return true;
}

/// WAIT numreplicas timeout -> how many replicas have applied this client's last write
Result<void> WaitForReplicas(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(RefuseOnReplica(ctx, "WAIT"));
  TRY(const int64_t wanted, args.Integer(1));
  TRY(const int64_t timeout_ms, Timeout(args, 2));
  if (!HasWrites(ctx)) return reply.Integer(0);
  const auto count =
      static_cast<int64_t>(ctx.server.replication.ReplicasAt(ctx.client.reply.written, false));
  TRY_VOID(AwaitEnough(ctx, count >= wanted, timeout_ms));
  return reply.Integer(count);
}

/// WAITAOF numlocal numreplicas timeout -> whether the client's last write is on the local disk,
/// and how many replicas have it on disk.
Result<void> WaitAof(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(RefuseOnReplica(ctx, "WAITAOF"));
  TRY(const int64_t local_wanted, args.Integer(1));
  TRY(const int64_t wanted, args.Integer(2));
  TRY(const int64_t timeout_ms, Timeout(args, 3));
  if (local_wanted < 0 || local_wanted > 1)
    return Fail(Code::kInvalid, "value is out of range, must be between 0 and 1");
  const Shard& shard = ctx.shard;
  if (local_wanted > 0 && !shard.durability().has_journal())
    return Fail(Code::kInvalid,
                "WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
  int64_t local = 0;
  int64_t count = 0;
  if (HasWrites(ctx)) {
    ctx.executor.RequestSync(ctx.client.reply.written);
    local = shard.durability().has_journal() &&
                    shard.Reached(AckLevel::kDisk) >= ctx.client.reply.written
                ? 1
                : 0;
    count = static_cast<int64_t>(ctx.server.replication.ReplicasAt(ctx.client.reply.written, true));
    TRY_VOID(AwaitEnough(ctx, local >= local_wanted && count >= wanted, timeout_ms));
  }
  reply.Array(2);
  reply.Integer(local);
  return reply.Integer(count);
}

/// REPLICATE version -> the connection switches to the protocol of
/// store/replication/protocol/PROTOCOL.md
Result<void> Replicate(CommandContext& ctx, Args args, Reply& /*reply*/) {
  TRY(const int64_t version, args.Integer(1));
  if (version < 1)
    return Fail(Code::kInvalid, "replication protocol version {} does not exist", version);
  if (ctx.client.multi.in_exec)
    return Fail(Code::kInvalid, "REPLICATE is not allowed inside a transaction");
  ctx.client.options.becomes_replica = true;
  const bool is_member = ctx.client.auth.user.empty();
  if (ctx.server.cluster != nullptr && !is_member) ctx.server.cluster->OnOutsideReplica();
  return {};
}

constexpr uint64_t kReplicationAdmin = kAdmin | kNoScript;
constexpr Routing kWaitRouting{
    .scope = Routing::Scope::kAllShards, .merge = MergeLeast, .awaits_writes = true};
constexpr std::string_view kTipLeast = "request_policy:all_shards response_policy:agg_min";

}  // namespace

void RegisterReplication(Registry& registry) {
  // Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
  // handler.
  static const CommandSpec kReplication[] = {
      {"replicaof", 3, kReplicationAdmin | kAudited | kStale | kNoAsyncLoading | kLoading, kNoKeys,
       "", "server", "5.0.0", "Makes this server a replica of another, or a primary", "host port",
       ReplicaOf},
      {"slaveof", 3, kReplicationAdmin | kAudited | kStale | kNoAsyncLoading | kLoading, kNoKeys,
       "", "server", "1.0.0", "The older name of REPLICAOF", "host port", ReplicaOf},
      {"failover", -1, kReplicationAdmin | kAudited | kStale, kNoKeys, "", "server", "6.2.0",
       "Makes a replica the primary, once it has all data",
       "[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]", Failover},
      {"role", 1, kNoScript | kLoading | kStale | kFast | kExemptAsReport, kNoKeys,
       "admin dangerous", "server", "2.8.12", "Returns the role of this server and its offset", "",
       AnswerRole},
      {"wait", 3, kPrimaryOnly, kNoKeys, "slow connection", "generic", "3.0.0",
       "Waits until replicas have applied what this client wrote", "numreplicas timeout",
       WaitForReplicas, kTipLeast, kWaitRouting},
      {"waitaof", 4, kPrimaryOnly, kNoKeys, "slow connection", "generic", "7.2.0",
       "Waits until what this client wrote is on disk, here and on replicas",
       "numlocal numreplicas timeout", WaitAof, kTipLeast, kWaitRouting},
      {"replicate", 2, kReplicationAdmin | kNoMulti | kAboveMaxClients | kAudited, kNoKeys, "",
       "server", "7.0.0", "Starts the replication stream on this connection", "version", Replicate},
  };
  registry.Add(kReplication);
}

}  // namespace cloakroom
