// EVAL, EVALSHA, their _RO variants, and SCRIPT. ScriptRunner runs the scripts.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/cluster/shared_scripts.h"
#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/dispatch/script_runner.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/await_job.h"
#include "redis_compat/modules/help_reply.h"
#include "redis_compat/modules/server/await_scripts.h"
#include "redis_compat/routing/merge.h"
#include "redis_compat/script/script_engine.h"
#include "redis_compat/script/sha1_text.h"

namespace cloakroom {
namespace {

constexpr size_t kKeysBegin = 3;  // keys follow the command name, the script and numkeys

Result<size_t> ScriptKeyCount(Args args) {
  TRY(const int64_t count, args.Integer(2));
  if (count > static_cast<int64_t>(args.size() - kKeysBegin))
    return Fail(Code::kInvalid, "Number of keys can't be greater than number of args");
  if (count < 0) return Fail(Code::kInvalid, "Number of keys can't be negative");
  return static_cast<size_t>(count);
}

bool FindScriptKeys(Args args, std::vector<size_t>& keys) {
  const Result<size_t> count = ScriptKeyCount(args);
  for (size_t i = 0; count && i < *count; ++i) keys.push_back(kKeysBegin + i);
  return true;  // an invalid numkeys yields no keys
}

Error NoSuchScript() { return {Code::kVerbatim, "NOSCRIPT No matching script. Please use EVAL."}; }

/// Returns the scripts that cluster nodes share, or nullptr on a standalone server.
SharedScripts* SharedScriptsOf(const CommandContext& ctx) {
  return ctx.server.cluster == nullptr ? nullptr : ctx.server.cluster->scripts();
}

/// Finds a script by its SHA-1, and compiles it first if it came from another node.
///   errors  NOSCRIPT, and those of ScriptEngine::Load
Result<const Script*> FindScript(CommandContext& ctx, std::string_view sha) {
  ScriptEngine& engine = ctx.executor.scripts().engine();
  if (const Script* const script = engine.Find(sha)) [[likely]]
    return script;
  const SharedScripts* const shared = SharedScriptsOf(ctx);
  const std::string* const text = shared == nullptr ? nullptr : shared->Find(sha);
  if (text == nullptr) return tl::unexpected(NoSuchScript());
  return engine.Load(*text, false);
}

/// Compiles a script, unless the cache would take too much of the memory that the process has left.
/// A short script of EVAL always fits, because the cache keeps a bounded number of those.
Result<const Script*> LoadScript(CommandContext& ctx, std::string_view text, bool keep) {
  constexpr size_t kShortBytes = 4096;
  ScriptEngine& engine = ctx.executor.scripts().engine();
  if ((keep || text.size() > kShortBytes) &&
      engine.text_bytes() + engine.memory_bytes() + text.size() >
          std::max(ctx.executor.buffers().HardCapacity() / 4, BufferBudget::kReservedBytes)) {
    const Sha1Text sha = Sha1TextOf(text);
    if (engine.Find({sha.data(), sha.size()}) == nullptr)
      return Fail(Code::kNoMemory, "the script cache is full, use SCRIPT FLUSH");
  }
  return engine.Load(text, keep);
}

Result<void> RunScript(CommandContext& ctx, Args args, const Script& script, size_t keys,
                       bool reads_only, Reply& reply) {
  if (SharedScripts* const shared = SharedScriptsOf(ctx))
    shared->RecordRun(script.sha, script.text, script.mark);
  return ctx.executor.scripts().Run(ctx,
                                    {.script = script,
                                     .keys = args.From(kKeysBegin).first(keys),
                                     .arguments = args.From(kKeysBegin + keys),
                                     .reads_only = reads_only},
                                    reply);
}

Result<void> EvalText(CommandContext& ctx, Args args, bool reads_only, Reply& reply) {
  TRY(const size_t keys, ScriptKeyCount(args));
  TRY(const Script* const script, LoadScript(ctx, args[1], false));
  return RunScript(ctx, args, *script, keys, reads_only, reply);
}

Result<void> EvalHash(CommandContext& ctx, Args args, bool reads_only, Reply& reply) {
  if (args[1].size() != ScriptEngine::kShaBytes) return tl::unexpected(NoSuchScript());
  TRY(const size_t keys, ScriptKeyCount(args));
  const Result<const Script*> script = FindScript(ctx, args[1]);
  if (script) [[likely]]
    return RunScript(ctx, args, **script, keys, reads_only, reply);
  TRY_VOID(AwaitScripts(ctx, args.From(1).first(1)));
  return tl::unexpected(script.error());
}

/// EVAL script numkeys [key ...] [arg ...] -> what the script returns.
Result<void> Eval(CommandContext& ctx, Args args, Reply& reply) {
  return EvalText(ctx, args, false, reply);
}
/// EVAL_RO script numkeys [key ...] [arg ...] -> the result of a script that must not write.
Result<void> EvalReadOnly(CommandContext& ctx, Args args, Reply& reply) {
  return EvalText(ctx, args, true, reply);
}
/// EVALSHA sha1 numkeys [key ...] [arg ...] -> what the script with this SHA-1 returns.
Result<void> EvalSha(CommandContext& ctx, Args args, Reply& reply) {
  return EvalHash(ctx, args, false, reply);
}
Result<void> EvalShaReadOnly(CommandContext& ctx, Args args, Reply& reply) {
  return EvalHash(ctx, args, true, reply);
}

/// SCRIPT LOAD script -> the script's SHA-1.
Result<void> ScriptLoad(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const Script* const script, LoadScript(ctx, args[2], true));
  if (SharedScripts* const shared = SharedScriptsOf(ctx)) shared->Share(script->text, true);
  return reply.Bulk(script->sha);
}

/// SCRIPT EXISTS sha1 [sha1 ...] -> for each hash, 1 if the script is known, else 0.
Result<void> ScriptExists(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(AwaitScripts(ctx, args.From(2)));
  TRY_VOID(reply.Array(args.size() - 2));
  for (const std::string_view sha : args.From(2))
    TRY_VOID(reply.Integer(FindScript(ctx, sha) ? 1 : 0));
  return {};
}

/// SCRIPT FLUSH [ASYNC | SYNC] -> OK. Frees the scripts at once in both modes, because they are
/// small. In a cluster the reply waits for the other nodes, so that none forgets a later script.
Result<void> ScriptFlush(CommandContext& ctx, Args args, Reply& reply) {
  if (args.size() > 3 || (args.size() == 3 && !args.Is(2, "ASYNC") && !args.Is(2, "SYNC")))
    return Fail(Code::kInvalid, "SCRIPT FLUSH only support SYNC|ASYNC option");
  const auto flush = [&ctx]() -> Result<JobId> {
    ctx.executor.scripts().engine().Flush();
    SharedScripts* const shared = SharedScriptsOf(ctx);
    const JobId job = shared == nullptr ? kNoJob : shared->Flush();
    return ctx.client.multi.in_exec ? kNoJob : job;
  };
  TRY_VOID(AwaitJob(ctx, flush));
  return reply.Ok();
}

/// SCRIPT KILL -> OK. Aborts the running slow script if it has not written yet.
Result<void> ScriptKill(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ScriptRunner& scripts = ctx.executor.scripts();
  if (scripts.busy() && scripts.caller().auth.user != ctx.client.auth.user && IsTenant(ctx.client))
    return Fail(Code::kVerbatim,
                "NOPERM this user has no permissions to kill the script of another account");
  TRY_VOID(scripts.Kill());
  return reply.Ok();
}

/// SCRIPT DEBUG YES | SYNC | NO -> OK for NO. There is no debugger.
Result<void> ScriptDebug(CommandContext& /*ctx*/, Args args, Reply& reply) {
  if (args.Is(2, "NO")) return reply.Ok();
  if (args.Is(2, "YES") || args.Is(2, "SYNC"))
    return Fail(Code::kInvalid, "SCRIPT DEBUG: there is no debugger for scripts here");
  return Fail(Code::kInvalid, "Use SCRIPT DEBUG YES/SYNC/NO");
}

Result<void> ScriptHelp(CommandContext& /*ctx*/, Args /*args*/, Reply& reply) {
  return ReplyHelp(reply, "SCRIPT",
                   {{"DEBUG NO", "Accepts only NO, because there is no debugger."},
                    {"EXISTS <sha1> [<sha1> ...]", "1 for each script that EVALSHA finds, else 0."},
                    {"FLUSH [ASYNC|SYNC]", "Empties the script cache."},
                    {"KILL", "Stops the running script, if it has not written anything."},
                    {"LOAD <script>", "Caches a script for EVALSHA without running it."}});
}

/// SCRIPT KILL succeeds only in the shard that runs the script.
std::optional<std::string> AnyKilled(const ShardReplies& replies) {
  for (const ShardReply& reply : replies.all)
    if (!reply.failed()) return std::string(reply.bytes);
  return std::nullopt;
}

constexpr CommandSpec ScriptRow(std::string_view name, int arity, uint64_t flags,
                                std::string_view summary, std::string_view syntax, Handler handler,
                                std::string_view tips = {}, const Routing& routing = {}) {
  return {.name = name,
          .arity = arity,
          .flags = flags,
          .keys = {},
          .categories = "scripting",
          .group = "scripting",
          .since = "2.6.0",
          .summary = summary,
          .syntax = syntax,
          .handler = handler,
          .tips = tips,
          .routing = routing};
}

constexpr CommandSpec kScript[] = {
    ScriptRow("load", 3, kNoScript | kStale | kPrimaryOnly, "Caches a script for EVALSHA", "script",
              ScriptLoad, kTipAllNodes, kToAllShards),
    ScriptRow("debug", 3, kNoScript, "Accepts only NO, because there is no debugger",
              "<YES | SYNC | NO>", ScriptDebug),
    ScriptRow("exists", -3, kNoScript | kPrimaryOnly, "Checks which scripts are cached",
              "sha1 [sha1 ...]", ScriptExists,
              "request_policy:all_shards response_policy:agg_logical_and",
              {.scope = Routing::Scope::kAllShards, .merge = MergeLeast}),
    ScriptRow("flush", -2, kNoScript | kPrimaryOnly, "Empties the script cache", "[ASYNC | SYNC]",
              ScriptFlush, kTipAllNodes, kToAllShards),
    ScriptRow("kill", 2, kNoScript | kAllowBusy | kPrimaryOnly,
              "Stops a slow script that has changed nothing", "", ScriptKill,
              "request_policy:all_shards response_policy:one_succeeded",
              {.scope = Routing::Scope::kAllShards, .merge_failed = AnyKilled}),
    ScriptRow("help", 2, kLoading | kStale, "Lists the subcommands", "", ScriptHelp),
};

constexpr CommandSpec Runner(std::string_view name, std::string_view since, uint64_t flags,
                             std::string_view summary, std::string_view syntax, Handler handler) {
  CommandSpec row = ScriptRow(
      name, -3,
      flags | kNoScript | kStale | kSkipMonitor | kNoMandatoryKeys | kMovableKeys | kRunsScripts,
      summary, syntax, handler);
  row.keys = {.use = (flags & kReadonly) != 0 ? "RO access" : "RW access update", .count_arg = 2};
  row.since = since;
  row.find_keys = FindScriptKeys;
  return row;
}

constexpr std::string_view kEvalSyntax = "script numkeys [key ...] [arg ...]";
constexpr std::string_view kShaSyntax = "sha1 numkeys [key ...] [arg ...]";

constexpr CommandSpec kScripting[] = {
    Runner("eval", "2.6.0", kMayReplicate, "Runs a Lua script", kEvalSyntax, Eval),
    Runner("evalsha", "2.6.0", kMayReplicate | kCallsByHash, "Runs a Lua script by its SHA-1",
           kShaSyntax, EvalSha),
    Runner("eval_ro", "7.0.0", kReadonly, "Runs a Lua script that only reads", kEvalSyntax,
           EvalReadOnly),
    Runner("evalsha_ro", "7.0.0", kReadonly | kCallsByHash,
           "Runs a Lua script that only reads, by its SHA-1", kShaSyntax, EvalShaReadOnly),
    ContainerRow("script", "scripting", "2.6.0", "Manages the cached scripts", kScript),
};

}  // namespace

Result<void> AwaitScripts(CommandContext& ctx, std::span<const std::string_view> shas) {
  SharedScripts* const shared = SharedScriptsOf(ctx);
  if (shared == nullptr || ctx.client.multi.in_exec) return {};
  const auto search = [&]() -> Result<JobId> {
    std::vector<std::string> missing;
    for (const std::string_view sha : shas)
      if (sha.size() == ScriptEngine::kShaBytes &&
          ctx.executor.scripts().engine().Find(sha) == nullptr && shared->Find(sha) == nullptr)
        missing.emplace_back(sha);
    return missing.empty() ? kNoJob : shared->Search(std::move(missing));
  };
  // Ignore a failure, because an expired job means that the search for the script has ended.
  return IgnoreFailure(AwaitJob(ctx, search));
}

void RegisterScripting(Registry& registry) { registry.Add(kScripting); }

}  // namespace cloakroom
