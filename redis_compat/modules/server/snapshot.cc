// SNAPSHOT and BACKUP ... CLUSTER, which take consistent backups of all shards.

#include <fmt/format.h>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/modules/await_job.h"
#include "redis_compat/modules/backup_control.h"
#include "redis_compat/modules/help_reply.h"
#include "redis_compat/modules/server/server.h"
#include "store/base/text/matched_replies.h"

namespace cloakroom {
namespace {

Result<BackupControl*> BackupsOf(CommandContext& ctx) {
  BackupControl* const backups = ctx.server.persistence.backups();
  if (backups == nullptr) return Fail(Code::kUnavailable, "this server does not support SNAPSHOT");
  return backups;
}

/// Records the time of a completed backup. The backup succeeds even if recording fails.
Result<void> RecordBackup(CommandContext& ctx) {
  ctx.client.wait.Progress<Wait::Job>().count = 1;
  return IgnoreFailure(AwaitJob(ctx, [&ctx] {
    return Result<JobId>(ctx.server.persistence.RecordBackup(ctx.server.cluster));
  }));
}

/// Adds the accounts of a standalone server in the form that a cluster stores. A default user that
/// requirepass alone defines belongs to the configuration.
void AddAccountSettings(ServerControl& server, std::map<std::string, std::string>& settings) {
  const bool has_requirepass = !server.options.Get("requirepass").value_or("").empty();
  for (const auto& [name, user] : server.users.accounts().users()) {
    const bool is_configured = name == kDefaultUser && user->is_on && user->AllowsEverything() &&
                               (has_requirepass || user->needs_no_password);
    if (!is_configured) settings[std::string(kUserSetting) + name] = user->Rules();
  }
}

/// SNAPSHOT BEGIN -> id, unix milliseconds, cluster id, settings, and each shard's id and counts.
Result<void> SnapshotBegin(CommandContext& ctx, Args /*args*/, Reply& reply) {
  TRY(BackupControl* const backups, BackupsOf(ctx));
  TRY_VOID(AwaitJob(ctx, [&] { return backups->Begin(ctx.client.id, std::nullopt); }));
  BackupInfo info = backups->InfoOf(ctx.client.id);
  if (info.cluster == kNoCluster) AddAccountSettings(ctx.server, info.settings);
  reply.Array(5);
  reply.Bulk(fmt::format("{:016x}", info.id));
  reply.Integer(info.wall_ms);
  reply.Bulk(info.cluster == kNoCluster ? "" : fmt::format("{:016x}", info.cluster));
  reply.Map(info.settings.size());
  for (const auto& [name, value] : info.settings) reply.Pair(name, value);
  reply.Array(info.snapshots.size());
  for (const BackupInfo::Snapshot& snapshot : info.snapshots) {
    reply.Array(1 + snapshot.counts.size());
    reply.Integer(snapshot.shard);
    for (const uint64_t count : snapshot.counts) reply.Integer(static_cast<int64_t>(count));
  }
  return {};
}

/// SNAPSHOT READ number -> a snapshot's index, a percentage, and that snapshot's next bytes, or
/// null at the end. The number makes it safe to rerun the handler if its reply lacks memory.
Result<void> SnapshotRead(CommandContext& ctx, Args args, Reply& reply) {
  TRY(BackupControl* const backups, BackupsOf(ctx));
  TRY(const int64_t number, args.Integer(2, "the chunk number is not an integer"));
  if (number < 0) return Fail(Code::kOutOfRange, "chunks are numbered from 0");
  TRY(const BackupChunk* const chunk, backups->Read(ctx.client.id, static_cast<uint64_t>(number)));
  if (chunk == nullptr) return ctx.Suspend(await::RemoteCall{ctx.client.id});
  if (chunk->bytes.empty()) return reply.NullArray();
  reply.Array(3);
  reply.Integer(static_cast<int64_t>(chunk->snapshot));
  reply.Integer(static_cast<int64_t>(chunk->percent));
  return reply.Bulk(chunk->bytes);
}

/// SNAPSHOT DONE -> OK once the current time is recorded as the time of the last backup.
Result<void> SnapshotDone(CommandContext& ctx, Args /*args*/, Reply& reply) {
  return FinishBackup(ctx, reply);
}

Result<void> SnapshotHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(reply, "SNAPSHOT",
                   {{"BEGIN", "Takes a consistent snapshot of all shards for this connection."},
                    {"READ <number>", "The next chunk of the snapshot, counted from 0."},
                    {"DONE", "Records that a backup is stored safely."}});
}

constexpr uint64_t kSnapshotAdmin = kAdmin | kNoScript | kNoMulti | kLoading;

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kSnapshotCommands[] = {
    {"begin", 2, kSnapshotAdmin | kAudited, kNoKeys, "", "server", "7.0.0",
     "Takes a consistent snapshot of all shards", "", SnapshotBegin},
    {"read", 3, kSnapshotAdmin | kStale | kExemptAsStep, kNoKeys, "", "server", "7.0.0",
     "Returns the next chunk of the snapshot", "number", SnapshotRead},
    {"done", 2, kSnapshotAdmin | kStale | kExemptAsStep, kNoKeys, "", "server", "7.0.0",
     "Records the time of a complete backup", "", SnapshotDone},
    {"help", 2, kAnytime, kNoKeys, "", "server", "7.0.0", "Lists the subcommands", "",
     SnapshotHelp},
};

}  // namespace

std::span<const CommandSpec> SnapshotSubcommands() { return kSnapshotCommands; }

Result<void> FinishBackup(CommandContext& ctx, Reply& reply) {
  TRY_VOID(RecordBackup(ctx));
  return reply.Ok();
}

Result<void> BackupCluster(CommandContext& ctx, std::string_view name, Reply& reply) {
  if (ctx.server.cluster == nullptr) return Fail(Code::kUnavailable, kClusterDisabled);
  TRY(BackupControl* const backups, BackupsOf(ctx));
  if (ctx.client.wait.Progress<Wait::Job>().count == 0) {
    TRY_VOID(AwaitJob(ctx, [&] { return backups->Begin(ctx.client.id, std::string(name)); }));
  }
  TRY_VOID(RecordBackup(ctx));
  std::string text;
  for (const BackupInfo::Snapshot& snapshot : backups->InfoOf(ctx.client.id).snapshots)
    text += fmt::format("shard {}: {} in the backup-dir of {}\n", snapshot.shard, name,
                        snapshot.address);
  return reply.Verbatim(text);
}

}  // namespace cloakroom
