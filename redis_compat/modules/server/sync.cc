// SYNC, PSYNC and REPLCONF: the part of Redis replication that tools use to fetch an RDB file. No
// changes follow the file, so Redis replicas are rejected.

#include <fmt/format.h>

#include <string>

#include "redis_compat/command/cluster/backup_state.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"
#include "store/cluster/slots/migration_pause.h"

namespace cloakroom {
namespace {

/// Refuses a Redis replica. It falls back to SYNC after an error, so its connection is marked to
/// reject SYNC too.
Result<void> RefuseRedisReplica(CommandContext& ctx) {
  ctx.client.options.is_redis_replica = true;
  return Fail(Code::kUnavailable,
              "A Redis cannot be a replica of Cloakroom. COPYOUT fills a Redis and keeps it up to "
              "date, and redis-cli --rdb fetches an RDB file");
}

/// REPLCONF option value [option value ...] -> OK for the options that tools send before SYNC.
Result<void> ReplConf(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() % 2 == 0) return Fail(Code::kInvalid, "syntax error");
  for (size_t i = 1; i < args.size(); i += 2) {
    if (args.Is(i, "CAPA") && args.Is(i + 1, "EOF")) ctx.client.options.takes_end_mark = true;
    // Ignore CAPA and VERSION, which do not affect the RDB file.
    if (args.Is(i, "CAPA") || args.Is(i, "VERSION")) continue;
    if (args.Is(i, "RDB-ONLY") && args[i + 1] == "1") continue;
    if (args.Is(i, "RDB-FILTER-ONLY") && args.Is(i + 1, "FUNCTIONS"))
      return Fail(Code::kUnavailable, "There are no functions to put into an RDB file");
    for (const std::string_view of_replica :
         {"LISTENING-PORT", "IP-ADDRESS", "ACK", "RDB-ONLY", "RDB-FILTER-ONLY"})
      if (args.Is(i, of_replica)) return RefuseRedisReplica(ctx);
    return Fail(Code::kInvalid, "Unrecognized REPLCONF option: {}", args[i]);
  }
  return reply.Ok();
}

/// PSYNC replicationid offset -> an error.
Result<void> PSync(CommandContext& ctx, Args /*args*/, Reply& /*reply*/) {
  return RefuseRedisReplica(ctx);
}

/// Waits until slot migration is paused and a dump file can begin.
Result<void> PauseMigration(CommandContext& ctx) {
  ClusterControl& cluster = *ctx.server.cluster;
  const TimeMs steady = ctx.shard.steady();
  // While the client waits for a snapshot, the pause setting is renewed every second.
  TRY_VOID(AwaitJob(ctx, [&] {
    return cluster.requests().Set(MigrationPause::SettingOf(cluster.self()),
                                  fmt::format("{} {}", ctx.client.id, steady / 1000));
  }));
  if (!ctx.server.persistence.IsSaving()) return {};
  ctx.client.wait.until_ms = steady + 1000;
  return ctx.Suspend(await::Event::kSaveEnded);
}

/// Answers with a dump file that has no key, and no checksum.
void SendEmptyDump(ClientState& client, Reply& reply) {
  const std::string mark(40, 'e');
  reply.out() += fmt::format("$EOF:{0}\r\nREDIS0010\xff{1}{0}", mark, std::string(8, '\0'));
  client.options.close_after_reply = true;
}

void SendOwnDump(CommandContext& ctx) {
  ctx.client.options.reply_mode = ReplyMode::kOff;  // a reply would corrupt the RDB file
  if (!ctx.client.options.takes_dump) ctx.server.persistence.SendDump(ctx.client);
}

/// `redis-cli --cluster backup` sends SYNC to each node that CLUSTER NODES lists as a master. It
/// sends no REPLCONF, but understands the EOF marker.
Result<void> SyncForClusterBackup(CommandContext& ctx, Reply& reply) {
  const ClusterControl& cluster = *ctx.server.cluster;
  TRY_VOID(PauseMigration(ctx));
  const Topology* const topology = cluster.topology();
  const TopologyShard* const shard = topology->ShardWith(cluster.self());
  if (shard != nullptr && shard->primary != cluster.self())
    return Fail(Code::kUnavailable,
                "This node is not the primary of shard {}. Start the backup again", shard->id);
  // A spare may still hold stale data from its time as a replica.
  if (shard == nullptr)
    SendEmptyDump(ctx.client, reply);
  else
    SendOwnDump(ctx);
  return {};
}

/// SYNC -> a dump file, and the connection closes.
Result<void> Sync(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ClientState& client = ctx.client;
  if (client.options.is_redis_replica) return RefuseRedisReplica(ctx);
  if (client.options.monitor || client.subscribed())
    return Fail(Code::kInvalid, "SYNC needs a connection that receives no push messages");
  if (client.options.knows_nodes && !client.options.takes_end_mark && !client.options.takes_dump)
    return SyncForClusterBackup(ctx, reply);
  // An older redis-cli would read the EOF marker as a size of 0, and report an empty file as a
  // success.
  if (!client.options.takes_end_mark && !client.options.takes_dump)
    return Fail(Code::kUnavailable,
                "The size of an RDB file is not known in advance, so SYNC needs REPLCONF capa eof. "
                "Use redis-cli 6 or later, or copy the file that BGSAVE writes");
  if (!client.options.takes_dump) TRY_VOID(CheckHasData(ctx.shard, ctx.server.cluster));
  SendOwnDump(ctx);
  return {};
}

constexpr uint64_t kSyncAdmin = kAdmin | kNoScript | kNoAsyncLoading | kNoMulti;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kSyncCommands[] = {
    {"sync", 1, kSyncAdmin | kAudited, kNoKeys, "", "server", "1.0.0",
     "Sends an RDB file, and closes the connection", "", Sync},
    {"psync", -3, kSyncAdmin | kExemptAsRefused, kNoKeys, "", "server", "2.8.0",
     "Always fails, because a Redis cannot be a replica", "replicationid offset", PSync},
    {"replconf", -1, kAdmin | kNoScript | kAnytime | kAllowBusy | kExemptAsStep, kNoKeys, "",
     "server", "3.0.0", "Prepares the connection for SYNC", "[option value ...]", ReplConf},
};

}  // namespace

void RegisterSync(Registry& registry) { registry.Add(kSyncCommands); }

}  // namespace cloakroom
