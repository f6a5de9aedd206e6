// SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE and BACKUP.

#include "redis_compat/command/cluster/backup_state.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"
#include "redis_compat/modules/server/server.h"

namespace cloakroom {
namespace {

/// SAVE -> OK when a snapshot and the dump file are durable. Other clients are served meanwhile.
Result<void> Save(CommandContext& ctx, Args /*args*/, Reply& reply) {
  TRY_VOID(
      AwaitJob(ctx, [&ctx] { return ctx.server.persistence.BeginSave(SaveOf::kSnapshotAndDump); }));
  return reply.Ok();
}

constexpr int64_t kKeepMax = 1'000'000;

/// Whether this node has a current replica of all data, and not only one of several shards.
bool HasAllData(const ClusterControl* cluster) {
  return cluster == nullptr || (cluster->topology() != nullptr && cluster->has_fresh_copy() &&
                                cluster->topology()->shards.size() == 1);
}

/// BACKUP name [KEEP n] -> OK when the snapshot is durable in that file of backup-dir. With KEEP,
/// the backups older than the newest n are removed first.
Result<void> Backup(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() == 3 && args.Is(2, "CLUSTER")) return BackupCluster(ctx, args[1], reply);
  if (ctx.client.wait.Progress<Wait::Job>().count != 0) return FinishBackup(ctx, reply);
  int64_t keep = 0;
  if (args.size() > 2) {
    if (!args.Is(2, "KEEP"))
      return Fail(Code::kInvalid, "unknown option '{}', BACKUP takes KEEP", args[2]);
    if (args.size() != 4) return Fail(Code::kInvalid, "KEEP needs one number");
    TRY(keep, args.Integer(3, "KEEP is not an integer or out of range"));
    if (keep < 1 || keep > kKeepMax)
      return Fail(Code::kOutOfRange, "KEEP {}, must be 1 to {}", keep, kKeepMax);
  }
  // A snapshot may be in progress. The backup waits for it instead of failing.
  if (ctx.client.wait.Progress<Wait::Job>().id == kNoJob && ctx.server.persistence.IsSaving())
    return ctx.Suspend(await::Event::kSaveEnded);
  const auto begin = [&]() -> Result<JobId> {
    TRY_VOID(CheckHasData(ctx.shard, ctx.server.cluster));
    return ctx.server.persistence.BeginBackup(args[1], static_cast<uint32_t>(keep));
  };
  TRY_VOID(AwaitJob(ctx, begin));
  return HasAllData(ctx.server.cluster) ? FinishBackup(ctx, reply) : reply.Ok();
}

/// BGSAVE [SCHEDULE] -> a status line, without waiting for the save.
Result<void> BgSave(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 2 || (args.size() == 2 && !args.Is(1, "SCHEDULE")))
    return Fail(Code::kInvalid, "syntax error");
  if (args.size() == 1) {
    TRY_VOID(ctx.server.persistence.BeginSave(SaveOf::kSnapshotAndDump));
    return reply.Simple("Background saving started");
  }
  TRY(const bool now, ctx.server.persistence.ScheduleSave(SaveOf::kSnapshotAndDump));
  return reply.Simple(now ? "Background saving started" : "Background saving scheduled");
}

/// BGREWRITEAOF -> a status line, immediately. Starts a snapshot, after which the log can be
/// truncated. A snapshot in progress does not count, because it may lack the newest records.
Result<void> BgRewriteAof(CommandContext& ctx, Args /*args*/, Reply& reply) {
  TRY(const bool now, ctx.server.persistence.ScheduleSave(SaveOf::kSnapshot));
  return reply.Simple(now ? "Background append only file rewriting started"
                          : "Background append only file rewriting scheduled");
}

/// LASTSAVE -> the Unix time at which the last save became durable, or initially the start time.
Result<void> LastSave(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return reply.Integer(ctx.server.persistence.status().last_save_ms / 1000);
}

constexpr uint64_t kSaveAdmin = kAdmin | kAudited | kNoScript | kNoAsyncLoading;

}  // namespace

void RegisterPersistence(Registry& registry) {
  // Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
  // handler.
  static const CommandSpec kPersistence[] = {
      {"save", 1, kSaveAdmin | kNoMulti, kNoKeys, "", "server", "1.0.0",
       "Saves a snapshot and the RDB file, and replies when they are on disk", "", Save},
      {"bgsave", -1, kSaveAdmin, kNoKeys, "", "server", "1.0.0",
       "Saves a snapshot and the RDB file in the background", "[SCHEDULE]", BgSave},
      {"bgrewriteaof", 1, kSaveAdmin, kNoKeys, "", "server", "1.0.0",
       "Saves a snapshot in the background, so that older log segments can be deleted", "",
       BgRewriteAof},
      {"lastsave", 1, kLoading | kStale | kFast | kExemptAsReport, kNoKeys, "admin dangerous",
       "server", "1.0.0", "Returns the time of the newest save", "", LastSave, kTipVaries},
      {"backup", -2, kSaveAdmin | kNoMulti, kNoKeys, "", "server", "7.0.0",
       "Saves a backup in backup-dir, and replies when it is on disk",
       "path [KEEP count | CLUSTER]", Backup},
      ContainerRow("snapshot", "server", "7.0.0", "Fetches a consistent backup of all shards",
                   SnapshotSubcommands()),
  };
  registry.Add(kPersistence);
}

}  // namespace cloakroom
