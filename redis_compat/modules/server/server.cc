// TIME, MONITOR and SHUTDOWN, and the table entries of INFO, CONFIG and SLOWLOG.

#include "redis_compat/modules/server/server.h"

#include <string>

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"

namespace cloakroom {
namespace {

/// TIME -> unix seconds, and the microseconds within the second.
Result<void> Time(CommandContext& ctx, Args /*args*/, Reply& reply) {
  constexpr int64_t kSecondUs = 1'000'000;
  const int64_t wall_us = ctx.executor.WallUs();
  static_cast<void>(reply.Array(2));
  static_cast<void>(reply.BulkInteger(wall_us / kSecondUs));
  return reply.BulkInteger(wall_us % kSecondUs);
}

/// MONITOR -> OK, then a line for each command of any client.
Result<void> Monitor(CommandContext& ctx, Args /*args*/, Reply& reply) {
  if (ctx.client.multi.in_exec)
    return Fail(Code::kInvalid, "MONITOR isn't allowed for DENY BLOCKING client");
  if (ctx.client.options.monitor) return {};  // a repeated MONITOR gets no reply
  ctx.server.clients.StartMonitor(ctx.client);
  return reply.Ok();
}

/// Saves a snapshot before SHUTDOWN if there is a log. The log must be on disk before the
/// snapshot, so clients are served until the snapshot is durable.
Result<void> SaveAfterLog(CommandContext& ctx, bool force) {
  const PersistenceStatus status = ctx.server.persistence.status();
  if (ctx.client.wait.Progress<Wait::Job>().id == kNoJob && (status.saving || status.saving_backup))
    return ctx.Suspend(await::Event::kSaveEnded);  // the running snapshot lacks the newest changes
  const auto saved =
      AwaitJob(ctx, [&ctx] { return ctx.server.persistence.BeginSave(SaveOf::kSnapshot); });
  if (saved || force || IsSuspended(saved)) return IgnoreFailure(saved);
  return Fail(Code::kUnavailable, "Errors trying to SHUTDOWN. Check logs.");
}

/// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT] -> no reply, as the connection ends.
Result<void> Shutdown(CommandContext& ctx, Args args, Reply& /*reply*/) {
  bool save = false;
  bool no_save = false;
  bool now = false;
  bool force = false;
  bool abort = false;
  for (size_t i = 1; i < args.size(); ++i) {
    if (args.Is(i, "NOSAVE"))
      no_save = true;
    else if (args.Is(i, "SAVE"))
      save = true;
    else if (args.Is(i, "NOW"))
      now = true;
    else if (args.Is(i, "FORCE"))
      force = true;
    else if (args.Is(i, "ABORT"))
      abort = true;
    else
      return Fail(Code::kInvalid, "syntax error");
  }
  if ((abort && (save || no_save || now || force)) || (save && no_save))
    return Fail(Code::kInvalid, "syntax error");
  // A server that is stopping executes no commands, so there never is a shutdown to abort.
  if (abort) return Fail(Code::kUnavailable, "No shutdown in progress.");
  const ScriptRunner* const scripts = ctx.executor.started_scripts();
  if (scripts != nullptr && scripts->busy() && !no_save) return Fail(Code::kBusy, "");
  if (save && ctx.server.persistence.status().log) {
    TRY_VOID(SaveAfterLog(ctx, force));
    return ctx.server.process.Shutdown(ShutdownSave::kNo, force);
  }
  return ctx.server.process.Shutdown(save      ? ShutdownSave::kYes
                                     : no_save ? ShutdownSave::kNo
                                               : ShutdownSave::kAsConfigured,
                                     force);
}

}  // namespace

void RegisterServer(Registry& registry) {
  // Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
  // handler.
  static const CommandSpec kServer[] = {
      {"time", 1, kAnytime | kFast, kNoKeys, "", "server", "2.6.0", "Returns the server's time", "",
       Time, kTipVaries},
      {"monitor", 1, kAnytime | kNoScript | kAdmin | kAudited, kNoKeys, "", "server", "1.0.0",
       "Shows the commands of all clients as they run", "", Monitor},
      {"shutdown", -1, kAnytime | kNoScript | kAdmin | kAudited | kNoMulti | kAllowBusy, kNoKeys,
       "", "server", "1.0.0", "Shuts the server down", "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
       Shutdown},
      {"info", -1, kAnytime | kExemptAsReport, kNoKeys, "dangerous", "server", "1.0.0",
       "Returns information and statistics about the server", "[section [section ...]]", Info,
       kTipShardReports},
      ContainerRow("config", "server", "2.0.0", "Reads and sets options", ConfigSubcommands()),
      ContainerRow("slowlog", "server", "2.2.12", "Shows the slow commands", SlowLogSubcommands()),
  };
  registry.Add(kServer);
}

}  // namespace cloakroom
