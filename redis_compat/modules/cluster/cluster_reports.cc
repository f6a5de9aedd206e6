// CLUSTER SLOTS, SHARDS, NODES, REPLICAS, INFO, MYID, MYSHARDID and LINKS, in Redis's formats. The
// replies list the ports for cluster-aware clients.

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "redis_compat/command/cluster/cluster_names.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/cluster/cluster.h"
#include "redis_compat/modules/cluster/cluster_view.h"
#include "redis_compat/modules/told_role.h"
#include "store/base/format.h"
#include "store/base/hash.h"
#include "store/cluster/logins/cross_shard_logins.h"

namespace cloakroom {
namespace {

const TopologyShard& ShardWith(const Topology& topology, ShardId id) {
  return *std::find_if(topology.shards.begin(), topology.shards.end(),
                       [id](const TopologyShard& shard) { return shard.id == id; });
}

/// The nodes that clients may ask for the keys of a shard, its primary first. Until a failover
/// appoints the next primary, an in-sync replica comes first: clients expect an owner for each
/// slot, and ask again when it redirects them.
std::vector<NodeId> ServersOf(const ClusterView& view, const TopologyShard& shard) {
  std::vector<NodeId> servers;
  if (shard.primary != kNoNode) servers.push_back(shard.primary);
  for (const ShardReplica& replica : shard.replicas)
    if (replica.node != shard.primary && replica.in_sync && view.IsOnline(replica.node))
      servers.push_back(replica.node);
  return servers;
}

/// The node that every report names as the shard's primary, or kNoNode. Lettuce fails all commands
/// for a slot that CLUSTER NODES lists without an owner, and asks again only after 5 seconds.
NodeId ListedPrimary(const ClusterView& view, const TopologyShard& shard) {
  if (shard.primary != kNoNode) return shard.primary;
  const std::vector<NodeId> servers = ServersOf(view, shard);
  return servers.empty() ? kNoNode : servers.front();
}

/// The shard in which clients see a node. A standby has none, or they would send it their reads.
const TopologyShard* ListedShard(const ClusterView& view, NodeId node) {
  return IsStandby(view.topology(), node) ? nullptr : view.ShardOf(node);
}

/// Whether clients learn of a node. A standby lists only itself, which clients require.
bool IsShown(const ClusterView& view, NodeId node) {
  return node == view.control().self() || !IsStandby(view.topology(), node);
}

/// A node of a shard, as CLUSTER SHARDS shows it.
void WriteShardNode(const ClusterView& view, const TopologyNode& node, bool is_primary,
                    bool in_sync, Reply& reply) {
  reply.Map(7);
  reply.Pair("id", NodeIdText(node.id));
  reply.Bulk("port");
  reply.Integer(view.ClientPortOf(node));
  reply.Pair("ip", node.host);
  reply.Pair("endpoint", node.host);
  reply.Pair("role", is_primary ? "master" : "replica");
  reply.Bulk("replication-offset");
  reply.Integer(static_cast<int64_t>(view.NewestOf(node.id)));
  reply.Pair("health", !view.IsOnline(node.id) ? "fail" : in_sync ? "online" : "loading");
}

void WriteShard(const ClusterView& view, const TopologyShard& shard, Reply& reply) {
  reply.Map(2);
  reply.Bulk("slots");
  const auto is_its = [&shard](const SlotRange& range) { return range.shard == shard.id; };
  const std::span<const SlotRange> slots = view.slots();
  reply.Array(2 * static_cast<size_t>(std::count_if(slots.begin(), slots.end(), is_its)));
  for (const SlotRange& range : slots) {
    if (!is_its(range)) continue;
    reply.Integer(range.first);
    reply.Integer(range.last);
  }
  reply.Bulk("nodes");
  std::vector<ShardReplica> replicas = shard.replicas;
  std::erase_if(replicas, [&view](const auto& each) { return !ListedShard(view, each.node); });
  reply.Array(replicas.size());
  const NodeId primary = ListedPrimary(view, shard);
  for (const bool of_primary : {true, false})
    for (const ShardReplica& replica : replicas)
      if ((replica.node == primary) == of_primary)
        WriteShardNode(view, *view.topology().Find(replica.node), of_primary, replica.in_sync,
                       reply);
}

/// Formats a node's line in CLUSTER NODES, without the newline.
std::string NodeLine(const ClusterView& view, const TopologyNode& node, TimeMs wall) {
  const TopologyShard* const shard = ListedShard(view, node.id);
  const NodeId primary = shard != nullptr ? ListedPrimary(view, *shard) : node.id;
  const bool is_replica = primary != node.id;
  const TimeMs since_contact_ms = view.SinceContactMs(node.id);
  const bool is_online = view.IsOnline(node.id);
  const bool is_self = node.id == view.control().self();
  const TimeMs last_contact_ms = is_self || since_contact_ms < 0 ? 0 : wall - since_contact_ms;
  std::string line = NodeIdText(node.id);
  AppendFormat(line, " {}:{}@{} {}{}{} {} {} {} {} {}", node.host, view.ClientPortOf(node),
               node.link_port, is_self ? "myself," : "", is_replica ? "slave" : "master",
               is_online              ? ""
               : since_contact_ms < 0 ? ",fail?"
                                      : ",fail",
               is_replica && primary != kNoNode ? NodeIdText(primary) : "-",
               is_online ? 0 : last_contact_ms, last_contact_ms,
               shard != nullptr ? EpochNumber(shard->epoch) : 0,
               is_online ? "connected" : "disconnected");
  for (const SlotRange& range : view.slots()) {
    if (ListedPrimary(view, ShardWith(view.topology(), range.shard)) != node.id) continue;
    AppendFormat(line, " {}", range.first);
    if (range.last != range.first) AppendFormat(line, "-{}", range.last);
  }
  return line;
}

}  // namespace

Result<void> ClusterSlots(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ClusterView view(ctx);
  const size_t place = reply.DeferArray();
  size_t ranges = 0;
  for (const SlotRange& range : view.slots()) {
    const std::vector<NodeId> servers = ServersOf(view, ShardWith(view.topology(), range.shard));
    if (servers.empty()) continue;
    ++ranges;
    reply.Array(2 + servers.size());
    reply.Integer(range.first);
    reply.Integer(range.last);
    for (const NodeId id : servers) {
      const TopologyNode& node = *view.topology().Find(id);
      reply.Array(4);
      reply.Bulk(node.host);
      reply.Integer(view.ClientPortOf(node));
      reply.Bulk(NodeIdText(id));
      reply.Map(0);  // the node has no additional addresses
    }
  }
  reply.SettleArray(place, ranges);
  return {};
}

Result<void> ClusterShards(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ClusterView view(ctx);
  const Topology& topology = view.topology();
  // Redis lists each node without data as a shard without slots.
  std::vector<const TopologyNode*> others;
  for (const TopologyNode& node : topology.nodes)
    if (ListedShard(view, node.id) == nullptr && IsShown(view, node.id)) others.push_back(&node);
  reply.Array(topology.shards.size() + others.size());
  for (const TopologyShard& shard : topology.shards) WriteShard(view, shard, reply);
  for (const TopologyNode* const node : others) {
    reply.Map(2);
    reply.Bulk("slots");
    reply.Array(0);
    reply.Bulk("nodes");
    reply.Array(1);
    WriteShardNode(view, *node, true, true, reply);
  }
  return {};
}

Result<void> ClusterNodes(CommandContext& ctx, Args /*args*/, Reply& reply) {
  // StackExchange.Redis sends CLUSTER NODES to every server, and treats any answer as a Redis
  // Cluster. It would then switch from `port` to the listed addresses.
  if (ctx.client.options.lib_name.starts_with("SE.Redis") && PosesAsMaster(ctx))
    return Fail(
        Code::kUnavailable,
        "This port appears as a standalone server to StackExchange.Redis. Use cluster-client-port");
  ctx.client.options.knows_nodes = true;
  const ClusterView view(ctx);
  std::string text;
  for (const TopologyNode& node : view.topology().nodes)
    if (IsShown(view, node.id)) text += NodeLine(view, node, ctx.ToWall(ctx.now)) + "\n";
  return reply.Verbatim(text);
}

Result<void> ClusterReplicas(CommandContext& ctx, Args args, Reply& reply) {
  const ClusterView view(ctx);
  TRY(const NodeId primary, view.Named(args[2]));
  const TopologyShard* const shard = ListedShard(view, primary);
  if (shard != nullptr && ListedPrimary(view, *shard) != primary)
    return Fail(Code::kInvalid, "The specified node is not a master");
  std::vector<std::string> lines;
  for (const TopologyNode& node : view.topology().nodes)
    if (node.id != primary && shard != nullptr && ListedShard(view, node.id) == shard)
      lines.push_back(NodeLine(view, node, ctx.ToWall(ctx.now)));
  reply.Array(lines.size());
  for (const std::string& line : lines) reply.Bulk(line);
  return {};
}

Result<void> ClusterInfo(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ClusterView view(ctx);
  const Topology& topology = view.topology();
  uint32_t assigned = 0;
  uint32_t served = 0;
  for (const SlotRange& range : view.slots()) {
    const uint32_t count = range.last - range.first + 1U;
    assigned += count;
    if (view.IsServed(ShardWith(topology, range.shard))) served += count;
  }
  uint64_t newest_epoch = 0;
  for (const TopologyShard& shard : topology.shards)
    newest_epoch = std::max<uint64_t>(newest_epoch, EpochNumber(shard.epoch));
  const TopologyShard* const own = ListedShard(view, view.control().self());
  std::string text;
  const auto line = [&text](std::string_view name, const auto& value) {
    AppendFormat(text, "{}:{}\r\n", name, value);
  };
  const bool is_ok = served == kSlotCount && view.control().successor() == kNoCluster;
  line("cluster_state", is_ok ? "ok" : "fail");
  line("cluster_slots_assigned", assigned);
  line("cluster_slots_ok", served);
  line("cluster_slots_pfail", 0);
  line("cluster_slots_fail", assigned - served);
  line("cluster_known_nodes",
       std::ranges::count_if(topology.nodes,
                             [&view](const TopologyNode& node) { return IsShown(view, node.id); }));
  line("cluster_size", topology.shards.size());
  line("cluster_current_epoch", newest_epoch);
  line("cluster_my_epoch", own != nullptr ? EpochNumber(own->epoch) : 0);
  // A single shard omits the migration fields, because clients compare the reply with Redis's.
  if (topology.shards.size() > 1) {
    const ClusterControl::Moves moves = view.control().moves();
    line("cluster_slots_to_move", moves.slots);
    line("cluster_move_bytes_left", moves.bytes);
    line("cluster_move_bytes_per_second", moves.bytes_per_second);
    line("cluster_move_seconds_left", moves.seconds);
  }
  line("cluster_stats_messages_sent", 0);  // cluster messages are not counted
  line("cluster_stats_messages_received", 0);
  line("total_cluster_links_buffer_limit_exceeded", 0);
  return reply.Verbatim(text);
}

Result<void> ClusterMyId(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return reply.Bulk(NodeIdText(ctx.server.cluster->self()));
}

/// A node outside any shard gets an id of its own, because CLUSTER SHARDS lists it as a shard.
Result<void> ClusterMyShardId(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ClusterView view(ctx);
  const NodeId self = view.control().self();
  const TopologyShard* const shard = ListedShard(view, self);
  return reply.Bulk(fmt::format("{:016x}{:016x}{:08x}", view.topology().cluster,
                                shard == nullptr ? self : kNoNode,
                                shard == nullptr ? kNoShard : shard->id));
}

/// Adding a shard does not change the reply to CLUSTER EPOCHS, because no write can have been lost.
Result<void> ClusterEpochs(CommandContext& ctx, Args /*args*/, Reply& reply) {
  std::string epochs;
  const ClusterView view(ctx);
  for (const TopologyShard& shard : view.topology().shards)
    if (EpochNumber(shard.epoch) > 1) AppendFormat(epochs, "{} ", shard.epoch);
  return reply.Bulk(fmt::format("{:016x}", HashBytes(epochs, 0)));
}

Result<void> ClusterOwners(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const Topology* const known = ctx.server.cluster->topology();
  return reply.Bulk(known == nullptr ? "" : fmt::format("{:016x}", OwnersNumber(*known)));
}

Result<void> ClusterTransits(CommandContext& ctx, Args args, Reply& reply) {
  TimeMs delay_ms = 0;
  if (!ctx.client.origin.is_forwarded || !ParseInteger(args[4], delay_ms) || delay_ms < 0)
    return Fail(Code::kInvalid, "CLUSTER TRANSITS is internal to the nodes of a cluster");
  CrossShardLogins* const logins = ctx.server.cluster->logins();
  if (logins == nullptr) return reply.Integer(INT64_MAX);
  logins->transits().DelayDepartures(args[2], args[3], delay_ms);
  return reply.Integer(logins->transits().QuietUs(args[2], args[3]));
}

Result<void> ClusterLinks(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const size_t place = reply.DeferArray();
  size_t links = 0;
  ctx.server.cluster->ForEachLink([&](const ClusterControl::Link& link) {
    ++links;
    reply.Map(6);
    reply.Pair("direction", link.incoming ? "from" : "to");
    reply.Pair("node", NodeIdText(link.node));
    reply.Bulk("create-time");
    reply.Integer(link.created_ms);
    reply.Pair("events", link.queued_bytes > 0 ? "rw" : "r");
    reply.Bulk("send-buffer-allocated");
    reply.Integer(static_cast<int64_t>(link.queued_bytes));
    reply.Bulk("send-buffer-used");
    reply.Integer(static_cast<int64_t>(link.queued_bytes));
  });
  reply.SettleArray(place, links);
  return {};
}

}  // namespace cloakroom
