// The command table for CLUSTER, READONLY and READWRITE, and the CLUSTER subcommands that inspect
// keys.

#include "redis_compat/modules/cluster/cluster.h"

#include <algorithm>
#include <vector>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/command/secret_args.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/help_reply.h"
#include "store/base/hash.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

/// CLUSTER KEYSLOT key -> its slot.
Result<void> KeySlot(CommandContext&, Args args, Reply& reply) {
  return reply.Integer(SlotOf(args[2]));
}

/// CLUSTER COUNTKEYSINSLOT slot -> how many keys of this database are in the slot.
Result<void> CountKeysInSlot(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t slot, args.Integer(2));
  if (slot < 0 || slot >= int64_t{kSlotCount}) return Fail(Code::kOutOfRange, "Invalid slot");
  const auto number = static_cast<uint32_t>(slot);
  if (!IsTenant(ctx.client)) return reply.Integer(ctx.keys.SlotSize(ctx.db(), number));
  // A slot's total key count would reveal whether another account's key exists.
  int64_t count = 0;
  uint64_t cursor = 0;
  do {
    cursor = ctx.keys.ScanSlot(ctx.db(), number, cursor, ctx.now, [&](const Entry& entry) {
      if (MayListKey(*ctx.client.auth.rights, ctx.command, args, entry.key())) ++count;
    });
  } while (cursor != 0);
  return reply.Integer(count);
}

constexpr std::string_view kListAll[][2] = {{"keys", "*"}, {"scan", "0"}};

/// Returns the key-listing commands that the client may run, or an empty list for an unrestricted
/// client. Fails with NOPERM if the client may run none.
Result<std::vector<const Command*>> ListingCommandsOf(const CommandContext& ctx) {
  std::vector<const Command*> allowed;
  const ClientState& client = ctx.client;
  if (client.auth.rights == nullptr) return allowed;
  Accounts& accounts = ctx.server.users.accounts();
  for (const auto& args : kListAll) {
    const Command* const command = ctx.executor.registry().ResolveOriginal(Args(args));
    if (command != nullptr && !accounts.Check(*client.auth.rights, *command, Args(args)))
      allowed.push_back(command);
  }
  if (!allowed.empty()) return allowed;
  accounts.LogDenial(client, DenialReason::kCommand, "scan", client.auth.user,
                     client.multi.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  return Fail(Code::kVerbatim,
              "NOPERM this user has no permissions to list keys, which needs permission to run the "
              "'scan' or 'keys' command");
}

/// CLUSTER GETKEYSINSLOT slot count -> up to `count` keys of the slot.
Result<void> GetKeysInSlot(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t slot, args.Integer(2));
  TRY(const int64_t count, args.Integer(3));
  if (slot < 0 || slot >= int64_t{kSlotCount} || count < 0)
    return Fail(Code::kOutOfRange, "Invalid slot or number of keys");
  TRY(const std::vector<const Command*> listing, ListingCommandsOf(ctx));
  const auto is_listed = [&](std::string_view key) {
    return listing.empty() || std::ranges::any_of(listing, [&](const Command* command) {
             return MayListKey(*ctx.client.auth.rights, *command, Args(kListAll[0]), key);
           });
  };
  const size_t place = reply.DeferArray();
  int64_t found = 0;
  uint64_t cursor = 0;
  do {
    cursor = ctx.keys.ScanSlot(ctx.db(), static_cast<uint32_t>(slot), cursor, ctx.now,
                               [&](const Entry& entry) {
                                 if (found == count || !is_listed(entry.key())) return;
                                 static_cast<void>(reply.Bulk(entry.key()));
                                 ++found;
                               });
  } while (cursor != 0 && found < count);
  reply.SettleArray(place, static_cast<size_t>(found));
  return {};
}

/// Runs a handler that needs a cluster. Without one it fails, and cluster-aware clients then treat
/// this node as a single server.
template <Handler kHandler>
Result<void> InCluster(CommandContext& ctx, Args args, Reply& reply) {
  if (ctx.server.cluster == nullptr) return Fail(Code::kUnavailable, kClusterDisabled);
  return kHandler(ctx, args, reply);
}

/// Refuses a subcommand of Redis that has no use here, and says what to use instead.
template <const std::string_view& kInstead>
Result<void> Unneeded(CommandContext& /*ctx*/, Args args, Reply& /*reply*/) {
  return Fail(Code::kUnavailable, "CLUSTER {} is not available: {}", args[1], kInstead);
}

constexpr std::string_view kSlotsInstead =
    "CLUSTER CREATE assigns all slots, and CLUSTER SLOTS shows their owners";
constexpr std::string_view kEpochInstead = "CLUSTER FAILOVER raises the epoch";
constexpr std::string_view kStatusInstead =
    "CLUSTER STATUS shows how long each node has been unreachable";
constexpr std::string_view kMeetInstead =
    "a node becomes a replica when CLUSTER MEET adds it to the cluster";
constexpr std::string_view kForgetInstead =
    "use CLUSTER FORGET on another node, and start this one with an empty directory";
constexpr std::string_view kNothingInstead =
    "every topology change is saved to disk before it takes effect; see CLUSTER STATUS";

Result<void> ClusterHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(
      reply, "CLUSTER",
      {{"ABANDON <shard>", "Removes a shard whose nodes and data are permanently lost."},
       {"COUNTKEYSINSLOT <slot>", "Counts this node's keys in the slot."},
       {"CREATE", "Creates a cluster with this node."},
       {"DEDICATE <shard> <FRIENDS|NONE>", "Dedicates the shard to friendships, or undoes that."},
       {"FAILOVER [TO <node-id>]", "Promotes this replica, or the given one, to primary."},
       {"FORGET <node-id>", "Removes another node. If it is alive, others take over its roles."},
       {"GETKEYSINSLOT <slot> <count>", "Lists this node's keys in the slot."},
       {"INFO", "The state of the cluster as name:value."},
       {"KEYSLOT <key>", "The slot of a key."},
       {"LINKS", "The connections to other nodes."},
       {"LOCATE <name>", "The slot, shard and nodes of a key, token or user, in JSON."},
       {"MEET <ip> <port> [<cluster-port>]",
        "Joins this empty node to the cluster of the given node."},
       {"MYID", "The id of this node."},
       {"MYSHARDID", "The id of this node's shard."},
       {"NODES", "A line for each node."},
       {"PLAN <count>", "What would move if that many shards joined, in JSON."},
       {"PROMOTE <CHECK|OLD-REGION-STOPPED|REHEARSAL|REJECT>",
        "Turns the standbys into a new cluster."},
       {"REPLICAS <node-id>", "The replicas of a node."},
       {"REWEIGH <shard> <weight>", "Changes the shard's share of the slots. 0: no slots."},
       {"SET <REPLICAS|SHARDS> <count>",
        "Sets the number of replicas per shard, or the maximum number of shards."},
       {"SET MOVES <YES|NO>", "Resumes or stops slot migration."},
       {"SET NODES <count>", "The intended number of nodes. One more completes no shard."},
       {"SET PLACEMENT <RING|RANGES>", "How a rebalance chooses the slots that move."},
       {"SET UNCERTAIN <CLOSE|ERROR>", "What a client gets if a command's outcome is unknown."},
       {"SHARDS", "The shards with their slots and nodes."},
       {"SLOTS", "Which nodes have which slots."},
       {"STATUS", "The state of the cluster in JSON, with warnings."}});
}

constexpr uint64_t kChange = kAdmin | kAudited | kStale | kNoAsyncLoading;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec Row(std::string_view name, int arity, uint64_t flags, std::string_view since,
                          std::string_view summary, std::string_view syntax, Handler handler,
                          std::string_view tips = {}) {
  return {name, arity, flags, {}, "", "cluster", since, summary, syntax, handler, tips};
}

/// Keeps the arguments of a subcommand out of logs, since they may be session tokens.
constexpr CommandSpec WithSecretArguments(CommandSpec row) {
  row.redact = [](std::span<std::string> args) {
    for (size_t i = 2; i < args.size(); ++i) args[i] = kRedacted;
  };
  return row;
}

constexpr CommandSpec kClusterSubcommands[] = {
    Row("abandon", 3, kChange | kNoScript | kNoMulti, "7.0.0",
        "Removes a shard whose nodes and data are permanently lost.", "shard",
        InCluster<ClusterAbandon>),
    Row("addslots", -3, kChange, "3.0.0", "Assigns slots to this node.", "slot [slot ...]",
        InCluster<Unneeded<kSlotsInstead>>),
    Row("addslotsrange", -4, kChange, "7.0.0", "Assigns ranges of slots to this node.",
        "start-slot end-slot [start-slot end-slot ...]", InCluster<Unneeded<kSlotsInstead>>),
    Row("bumpepoch", 2, kChange, "3.0.0", "Raises the epoch.", "",
        InCluster<Unneeded<kEpochInstead>>, kTipVaries),
    Row("count-failure-reports", 3, kAdmin | kStale | kExemptAsReport, "3.0.0",
        "Counts the failure reports for a node.", "node-id", InCluster<Unneeded<kStatusInstead>>,
        kTipVaries),
    Row("countkeysinslot", 3, kStale, "3.0.0", "Counts the keys of a slot.", "slot",
        CountKeysInSlot),
    Row("create", 2, kChange | kNoScript | kNoMulti, "7.0.0", "Creates a cluster with this node.",
        "", InCluster<ClusterCreate>),
    Row("dedicate", 4, kChange | kNoScript | kNoMulti, "7.0.0", "Dedicates a shard to friendships.",
        "shard <FRIENDS | NONE>", InCluster<ClusterDedicate>),
    Row("delslots", -3, kChange, "3.0.0", "Removes slots from this node.", "slot [slot ...]",
        InCluster<Unneeded<kSlotsInstead>>),
    Row("delslotsrange", -4, kChange, "7.0.0", "Removes ranges of slots from this node.",
        "start-slot end-slot [start-slot end-slot ...]", InCluster<Unneeded<kSlotsInstead>>),
    Row("epochs", 2, kStale, "7.0.0", "Returns a number that changes when any shard fails over.",
        "", InCluster<ClusterEpochs>),
    Row("failover", -2, kChange, "3.0.0", "Promotes a replica to primary.",
        "[FORCE | TAKEOVER | TO node-id]", InCluster<ClusterFailover>),
    Row("flushslots", 2, kChange, "3.0.0", "Removes all slots from this node.", "",
        InCluster<Unneeded<kSlotsInstead>>),
    Row("forget", 3, kChange, "3.0.0", "Removes a node.", "node-id", InCluster<ClusterForget>),
    Row("getkeysinslot", 4, kStale, "3.0.0", "Lists keys of a slot.", "slot count", GetKeysInSlot,
        kTipVaries),
    Row("help", 2, kLoading | kStale, "5.0.0", "Lists the subcommands of CLUSTER.", "",
        InCluster<ClusterHelp>),
    Row("info", 2, kStale, "3.0.0", "Returns the state of the cluster.", "", InCluster<ClusterInfo>,
        kTipVaries),
    Row("keyslot", 3, kStale, "3.0.0", "Returns the slot of a key.", "key", KeySlot),
    Row("links", 2, kStale, "7.0.0", "Lists the links to other nodes.", "", InCluster<ClusterLinks>,
        kTipVaries),
    WithSecretArguments(Row("locate", 3, kStale, "7.0.0",
                            "Finds the shard and nodes of a key, token or user.", "name",
                            InCluster<ClusterLocate>, kTipVaries)),
    Row("meet", -4, kChange, "3.0.0", "Joins this node to the cluster of another node.",
        "ip port [cluster-bus-port]", InCluster<ClusterMeet>),
    Row("myid", 2, kStale, "3.0.0", "Returns the id of this node.", "", InCluster<ClusterMyId>),
    Row("myshardid", 2, kStale, "7.2.0", "Returns the id of this node's shard.", "",
        InCluster<ClusterMyShardId>, kTipVaries),
    Row("nodes", 2, kStale, "3.0.0", "Lists the nodes.", "", InCluster<ClusterNodes>, kTipVaries),
    Row("owners", 2, kStale, "7.0.0",
        "Returns a fingerprint of this node's view of slot ownership.", "",
        InCluster<ClusterOwners>),
    Row("plan", 3, kAdmin | kStale | kExemptAsReport, "7.0.0",
        "Predicts which slots move when shards join.", "count", InCluster<ClusterPlan>, kTipVaries),
    Row("promote", 3, kChange | kLoading | kNoScript | kNoMulti, "7.0.0",
        "Turns the standbys into a new cluster, after the old region was lost.",
        "<CHECK | OLD-REGION-STOPPED | REHEARSAL | REJECT>", InCluster<ClusterPromote>),
    Row("recover", 2, kChange | kNoScript | kNoMulti, "7.0.0",
        "Creates a new cluster with this node and its data, after the old one was lost.", "",
        InCluster<ClusterRecover>),
    Row("replicas", 3, kAdmin | kStale | kExemptAsReport, "5.0.0", "Lists the replicas of a node.",
        "node-id", InCluster<ClusterReplicas>, kTipVaries),
    Row("replicate", 3, kChange, "3.0.0", "Makes this node a replica of another.", "node-id",
        InCluster<Unneeded<kMeetInstead>>),
    Row("reset", -2, kAdmin | kNoScript | kStale | kAudited, "3.0.0",
        "Makes this node forget the cluster.", "[HARD | SOFT]",
        InCluster<Unneeded<kForgetInstead>>),
    Row("reweigh", 4, kChange | kNoScript | kNoMulti, "7.0.0",
        "Changes how many slots a shard gets.", "shard weight", InCluster<ClusterReweigh>),
    Row("saveconfig", 2, kChange, "3.0.0", "Writes the state of the cluster to disk.", "",
        InCluster<Unneeded<kNothingInstead>>),
    Row("set", 4, kChange | kNoScript | kNoMulti, "7.0.0", "Changes cluster-wide settings.",
        "<REPLICAS count | SHARDS count | NODES count | MOVES <YES | NO> | "
        "ROLE <MASTER | TRUE> | UNCERTAIN <CLOSE | ERROR> | "
        "MULTI <SPLIT | REFUSE> | EVENTS <OWN | ALL> | FAILOVER-TIMEOUT milliseconds | CHECKED "
        "table | PLACEMENT <RING | RANGES>>",
        InCluster<ClusterSet>),
    Row("set-config-epoch", 3, kChange, "3.0.0", "Sets the epoch of a new node.", "config-epoch",
        InCluster<Unneeded<kEpochInstead>>),
    Row("setslot", -4, kChange, "3.0.0", "Sets the migration state of a slot.",
        "slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>",
        InCluster<Unneeded<kSlotsInstead>>),
    Row("shards", 2, kLoading | kStale, "7.0.0", "Lists the shards and their slots.", "",
        InCluster<ClusterShards>, kTipVaries)
        .With(Routing{.shows_topology = true}),
    Row("slaves", 3, kAdmin | kStale | kExemptAsReport, "3.0.0", "Lists the replicas of a node.",
        "node-id", InCluster<ClusterReplicas>, kTipVaries),
    Row("slots", 2, kLoading | kStale, "3.0.0", "Lists which nodes have which slots.", "",
        InCluster<ClusterSlots>, kTipVaries)
        .With(Routing{.shows_topology = true}),
    Row("status", 2, kLoading | kStale, "7.0.0",
        "Returns the state of the cluster in JSON, with warnings.", "", InCluster<ClusterStatus>),
    Row("transits", 5, kStale | kNoScript | kNoMulti | kSkipMonitor, "7.0.0",
        "Reports to another node when sessions last entered or left this shard.",
        "ns user milliseconds", InCluster<ClusterTransits>),
};

constexpr CommandSpec kCluster[] = {
    ContainerRow("cluster", "cluster", "3.0.0", "Inspects and manages the cluster.",
                 kClusterSubcommands),
    {"readonly", 1, kLoading | kStale | kFast, kNoKeys, "connection", "cluster", "3.0.0",
     "Lets replicas answer the reads of this connection.", "", InCluster<ReadOnly>},
    {"readwrite", 1, kLoading | kStale | kFast, kNoKeys, "connection", "cluster", "3.0.0",
     "Sends the reads of this connection to the primary again.", "", InCluster<ReadWrite>},
};

}  // namespace

void RegisterCluster(Registry& registry) { registry.Add(kCluster); }

}  // namespace cloakroom
