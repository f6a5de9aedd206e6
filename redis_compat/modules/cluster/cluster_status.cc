// CLUSTER STATUS: the cluster as a JSON text, with warnings for people.

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/command/cluster_health.h"
#include "redis_compat/command/cluster_names.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/cluster/cluster.h"
#include "redis_compat/modules/cluster/cluster_view.h"
#include "store/base/format.h"

namespace cloakroom {
namespace {

constexpr size_t kFailoverVotersMin = 3;
constexpr size_t kNamedUsersMax = 50;

std::string JsonText(std::string_view text) {
  std::string json = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') json += '\\';
    if (static_cast<unsigned char>(c) < ' ')
      AppendFormat(json, "\\u{:04x}", static_cast<int>(c));
    else
      json += c;
  }
  return json += '"';
}

std::string JsonId(NodeId id) { return id == kNoNode ? "null" : JsonText(NodeIdText(id)); }

/// Builds a JSON array from `elements`, which are JSON.
std::string JsonArray(const std::vector<std::string>& elements) {
  std::string json = "[";
  for (const std::string& element : elements) {
    if (json.size() > 1) json += ',';
    json += element;
  }
  return json += ']';
}

std::string_view RoleOf(const ClusterView& view, const TopologyNode& node) {
  const TopologyShard* const shard = view.ShardOf(node.id);
  if (shard != nullptr) return shard->primary == node.id ? "primary" : "replica";
  return HasNode(view.topology().voters, node.id) ? "witness" : "spare";
}

std::string ShardText(const ClusterView& view, const TopologyNode& node) {
  const TopologyShard* const shard = view.ShardOf(node.id);
  return shard == nullptr ? "null" : std::to_string(shard->id);
}

/// Whether all copies of the node are in step, and there is one.
bool IsInStep(const Topology& topology, NodeId node) {
  bool has_replica = false;
  for (const TopologyShard& shard : topology.shards) {
    for (const ShardReplica& replica : shard.replicas) {
      if (replica.node != node) continue;
      has_replica = true;
      if (!replica.in_step) return false;
    }
  }
  return has_replica;
}

std::string NodeJson(const ClusterView& view, const TopologyNode& node) {
  const TimeMs silent_ms = view.SilentMs(node.id);
  const uint64_t newest = view.NewestOf(node.id);
  std::string json;
  AppendFormat(json,
               R"({{"id":{},"host":{},"port":{},"cluster_client_port":{},"cluster_port":{},)"
               R"("role":"{}","shard":{},"voter":{},"in_step":{},"silent_ms":{},"newest":{},)"
               R"("newest_epoch":{},"zone":{},"no_failover":{}}})",
               JsonId(node.id), JsonText(node.host), node.port, node.cluster_client_port,
               node.link_port, RoleOf(view, node), ShardText(view, node),
               HasNode(view.topology().voters, node.id), IsInStep(view.topology(), node.id),
               silent_ms < 0 ? "null" : std::to_string(silent_ms),
               newest == 0 && node.id != view.control().self() ? "null" : std::to_string(newest),
               view.control().HeardOf(node.id).epoch, JsonText(node.zone), node.no_failover);
  return json;
}

/// A node in a text for people.
std::string NodeName(const TopologyNode& node) {
  std::string name;
  AppendFormat(name, "{}:{}", node.host, node.port);
  return name;
}

size_t VotersThere(const ClusterView& view) {
  const std::vector<NodeId>& voters = view.topology().voters;
  return static_cast<size_t>(std::count_if(voters.begin(), voters.end(),
                                           [&view](NodeId id) { return view.IsOnline(id); }));
}

void WarnOfVoters(const ClusterView& view, std::vector<std::string>& warnings) {
  const std::vector<NodeId>& voters = view.topology().voters;
  const size_t there = VotersThere(view);
  std::string text;
  if (2 * there <= voters.size())
    AppendFormat(text,
                 "Only {} of {} voters can be heard. Without a majority the cluster cannot change, "
                 "and primaries stop. Start the others. If they are gone for good, {}",
                 there, voters.size(),
                 view.topology().shards.size() > 1
                     ? "stop all nodes, and start `cloakroom-server --recover-from` with their "
                       "directories or backups"
                     : "use `cluster recover` on the node with the newest record");
  else if (voters.size() < kFailoverVotersMin)
    AppendFormat(text,
                 "There are fewer than {} voters, so nothing fails over by itself. Add nodes with "
                 "`cluster add`",
                 kFailoverVotersMin);
  if (!text.empty()) warnings.push_back(std::move(text));
}

void WarnOfNodes(const ClusterView& view, std::vector<std::string>& warnings) {
  const bool can_change = 2 * VotersThere(view) > view.topology().voters.size();
  for (const TopologyNode& node : view.topology().nodes) {
    if (view.IsOnline(node.id)) continue;
    const TimeMs silent_ms = view.SilentMs(node.id);
    std::string text = "Node " + NodeName(node);
    if (silent_ms < 0)
      text += " has not been heard since this node started";
    else
      AppendFormat(text, " has been silent for {} s", silent_ms / 1000);
    // The nodes of a shard that is dead have the only copies of its data.
    const TopologyShard* const shard = view.ShardOf(node.id);
    const bool may_go = can_change && (shard == nullptr || view.IsServed(*shard));
    text += may_go ? ". Start it again, or remove it with `cluster forget`" : ". Start it again";
    const auto is_there = [&view](const ShardReplica& replica) {
      return replica.in_step && view.IsOnline(replica.node);
    };
    if (can_change && shard != nullptr && shard->primary == kNoNode &&
        std::ranges::any_of(shard->replicas, is_there))
      AppendFormat(
          text,
          ": shard {} waits for it, because the other copies may have lost writes in a "
          "restart. If it is gone for good, `cluster forget` has the shard go on without it",
          shard->id);
    warnings.push_back(std::move(text));
  }
}

void WarnOfShards(const ClusterView& view, const ClusterHealth& health,
                  std::vector<std::string>& warnings) {
  for (const TopologyShard& shard : view.topology().shards) {
    const auto in_step = std::count_if(shard.replicas.begin(), shard.replicas.end(),
                                       [](const ShardReplica& replica) { return replica.in_step; });
    std::string text;
    const auto reached = std::ranges::find(health.shards, shard.id, &ClusterHealth::Shard::id);
    if (!view.IsServed(shard) && (reached == health.shards.end() || !reached->is_served))
      AppendFormat(text, "Shard {} has no primary at the moment", shard.id);
    else if (in_step < 2)
      AppendFormat(text, "Only the primary has all data of shard {}, so no node can replace it",
                   shard.id);
    if (!text.empty()) warnings.push_back(std::move(text));
  }
  for (const ShardId shard : view.control().moves().full)
    AppendFormat(warnings.emplace_back(),
                 "Shard {} has no memory or disk space for the slots that it is to get, so they "
                 "stay where they are. Give it more, or a lower weight with `cluster reweigh`",
                 shard);
}

void WarnOfUserFile(ServerControl& server, std::vector<std::string>& warnings) {
  const std::string path = server.options.Get("aclfile").value_or("");
  if (path.empty()) return;
  const Result<AclUsers> changes = server.users.ReadFile();
  if (changes && changes->empty()) return;
  std::string& text = warnings.emplace_back("This node's ACL file " + path);
  if (!changes) {  // the error may quote the file, which is not for everybody who may ask this
    text += " cannot be loaded, so the node would not start again. `ACL LOAD` tells why";
    return;
  }
  text += " differs from the cluster in the users";
  size_t named = 0;
  for (auto each = changes->begin(); each != changes->end() && named < kNamedUsersMax; ++each)
    AppendFormat(text, "{} {}", named++ == 0 ? "" : ",", each->first);
  if (named < changes->size()) AppendFormat(text, " and {} more", changes->size() - named);
  text += ". `ACL LOAD` gives all nodes the users of the file, and `ACL SAVE` rewrites the file";
}

std::vector<std::string> Warnings(const ClusterView& view, ServerControl& server) {
  std::vector<std::string> warnings = view.control().Warnings();
  // A node outside of the cluster is not talked to, so it would take all others for silent.
  const NodeId self = view.control().self();
  if (view.topology().cluster == kNoCluster || view.topology().Find(self) == nullptr ||
      view.control().HeardOf(self).silent_ms > 0)
    return warnings;
  WarnOfVoters(view, warnings);
  WarnOfNodes(view, warnings);
  WarnOfShards(view, server.cluster->Health(), warnings);
  WarnOfUserFile(server, warnings);
  return warnings;
}

}  // namespace

Result<void> ClusterStatus(CommandContext& ctx, Args /*args*/, Reply& reply) {
  const ClusterView view(ctx);
  const Topology& topology = view.topology();
  std::vector<std::string> voters;
  for (const NodeId id : topology.voters) voters.push_back(JsonId(id));
  std::vector<std::string> nodes;
  for (const TopologyNode& node : topology.nodes) nodes.push_back(NodeJson(view, node));
  std::vector<std::string> shards;
  for (const TopologyShard& shard : topology.shards) {
    std::string& json = shards.emplace_back();
    uint32_t slots = 0;
    for (const SlotRange& range : topology.slots)
      if (range.shard == shard.id) slots += range.last - range.first + 1U;
    AppendFormat(
        json,
        R"({{"id":{},"epoch":{},"primary":{},"slots":{},"weight":{},"leaves":{},"moves":{}}})",
        shard.id, EpochNumber(shard.epoch), JsonId(shard.primary), slots,
        static_cast<double>(shard.weight) / kWeightOne, shard.leaves,
        shard.transfer.to != kNoShard);
  }
  std::vector<std::string> warnings;
  for (const std::string& warning : Warnings(view, ctx.server))
    warnings.push_back(JsonText(warning));
  std::string cluster = "null";
  if (topology.cluster != kNoCluster) {
    cluster.clear();
    AppendFormat(cluster, R"("{:016x}")", topology.cluster);
  }
  const ClusterControl::Moves moves = view.control().moves();
  std::string json;
  AppendFormat(json,
               R"({{"cluster":{},"version":{},"self":{},"voters":{},"nodes":{},"shards":{},)"
               R"("slots_to_move":{},"moves_stopped":{},"move_bytes_left":{},)"
               R"("move_bytes_per_second":{},"move_seconds_left":{},"warnings":{}}})",
               cluster, topology.version, JsonId(view.control().self()), JsonArray(voters),
               JsonArray(nodes), JsonArray(shards), moves.slots, !MayMoveSlots(topology),
               moves.bytes, moves.bytes_per_second, moves.seconds, JsonArray(warnings));
  return reply.Bulk(json);
}

}  // namespace cloakroom
