// CLUSTER CREATE, RECOVER, PROMOTE, MEET, FORGET and FAILOVER, and READONLY and READWRITE.

#include <string>
#include <string_view>

#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/command/cluster/outside_replica_setting.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/cluster/cluster.h"
#include "redis_compat/modules/cluster/cluster_job.h"
#include "redis_compat/modules/cluster/cluster_view.h"
#include "redis_compat/modules/help_reply.h"
#include "store/base/text/host_name.h"

namespace cloakroom {
namespace {

/// Parses the cluster-port address of the node that CLUSTER MEET names.
Result<PeerAddress> ReadMember(Args args) {
  int64_t port = 0;
  if (!ParseInteger(args[3], port))
    return Fail(Code::kInvalid, "Invalid TCP base port specified: {}", args[3]);
  const auto is_port = [](int64_t number) { return number > 0 && number <= UINT16_MAX; };
  int64_t link_port = is_port(port) ? port + kClusterPortDistance : 0;
  if (args.size() == 5 && !ParseInteger(args[4], link_port))
    return Fail(Code::kInvalid, "Invalid TCP bus port specified: {}", args[4]);
  if (!is_port(port) || !is_port(link_port) || !HostNameFault(args[2]).empty())
    return Fail(Code::kInvalid, "Invalid node address specified: {}:{}", args[2], args[3]);
  return PeerAddress{std::string(args[2]), static_cast<uint16_t>(link_port)};
}

}  // namespace

Result<void> ClusterCreate(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx] { return ctx.server.cluster->requests().Create(); });
}

Result<void> ClusterRecover(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx] { return ctx.server.cluster->requests().Recover(); });
}

Result<void> ClusterPromote(CommandContext& ctx, Args args, Reply& reply) {
  ClusterRequests& requests = ctx.server.cluster->requests();
  if (args.Is(2, "REJECT"))
    return RunClusterJob(ctx, reply, [&requests] { return requests.RejectPromotion(); });
  PromotionMode mode = PromotionMode::kCheck;
  if (args.Is(2, "OLD-REGION-STOPPED"))
    mode = PromotionMode::kOldRegionStopped;
  else if (args.Is(2, "REHEARSAL"))
    mode = PromotionMode::kRehearsal;
  else if (!args.Is(2, "CHECK"))
    return Fail(Code::kInvalid,
                "Invalid argument {}, must be CHECK, OLD-REGION-STOPPED, REHEARSAL or REJECT",
                args[2]);
  TRY(const std::string losses, AwaitJob(ctx, [&] { return requests.Promote(mode); }));
  return reply.Verbatim(losses);
}

Result<void> ClusterMeet(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 5) return SubcommandSyntaxError("CLUSTER", args[1]);
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    TRY(const PeerAddress member, ReadMember(args));
    return ctx.server.cluster->requests().Join(member);
  });
}

/// CLUSTER FORGET takes a node's id, or the address of a lost replica outside the cluster.
Result<void> ClusterForget(CommandContext& ctx, Args args, Reply& reply) {
  return RunClusterJob(ctx, reply, [&ctx, args]() -> Result<JobId> {
    const ClusterView view(ctx);
    const Topology& topology = view.topology();
    if (const auto outside = topology.settings.find(std::string(kOutsideSetting) += args[2]);
        outside != topology.settings.end() &&
        IsLostReplica(topology, outside->first, outside->second))
      return ctx.server.cluster->requests().Set(outside->first, "");
    TRY(const NodeId node, view.Named(args[2]));
    if (node == view.control().self())
      return Fail(Code::kInvalid, "I tried hard but I can't forget myself...");
    return ctx.server.cluster->requests().Remove(node);
  });
}

Result<void> ClusterFailover(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() == 3 && (args.Is(2, "FORCE") || args.Is(2, "TAKEOVER")))
    return Fail(Code::kUnavailable,
                "CLUSTER FAILOVER {} is not available, because it could lose confirmed writes. If "
                "the primary is dead, the voters elect a new one automatically",
                args[2]);
  const bool names_node = args.size() == 4 && args.Is(2, "TO");
  if (args.size() != 2 && !names_node) return Fail(Code::kInvalid, "syntax error");
  return RunClusterJob(ctx, reply, [&ctx, args, names_node]() -> Result<JobId> {
    const ClusterView view(ctx);
    NodeId next = view.control().self();
    if (names_node) {
      TRY(next, view.Named(args[3]));
    }
    const TopologyShard* const shard = view.ShardOf(next);
    const bool is_replica = shard != nullptr && shard->primary != next;
    if (!is_replica && names_node) return Fail(Code::kInvalid, "Node {} is not a replica", args[3]);
    if (!is_replica) return Fail(Code::kInvalid, "You should send CLUSTER FAILOVER to a replica");
    return ctx.server.cluster->requests().Failover(next);
  });
}

Result<void> ReadOnly(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ctx.client.options.reads_here = true;
  return reply.Ok();
}

Result<void> ReadWrite(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ctx.client.options.reads_here = false;
  return reply.Ok();
}

}  // namespace cloakroom
