// MULTI, EXEC, DISCARD, WATCH and UNWATCH. Executor::ExecuteQueue runs the queue as one record.

#include <string_view>
#include <vector>

#include "redis_compat/command/cluster/shared_scripts.h"
#include "redis_compat/command/context.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/server/await_scripts.h"

namespace cloakroom {
namespace {

/// MULTI -> OK.
Result<void> Multi(CommandContext& ctx, Args /*args*/, Reply& reply) {
  if (ctx.client.multi.is_open) return Fail(Code::kInvalid, "MULTI calls can not be nested");
  ctx.client.multi.is_open = true;
  return reply.Ok();
}

/// Waits for the scripts that the queue calls by their hashes.
Result<void> AwaitQueuedScripts(CommandContext& ctx) {
  if (!ctx.client.multi.queue.AnyHas(kRunsScripts)) return {};
  std::vector<std::string_view> shas;
  for (const MultiQueue::Queued& queued : ctx.client.multi.queue.commands())
    if (CallsByHash(*queued.command->spec)) shas.push_back(queued.args[1]);
  return AwaitScripts(ctx, shas);
}

/// EXEC -> the replies of the queued commands; nil if a watched key has changed.
Result<void> Exec(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ClientState& client = ctx.client;
  if (!client.multi.is_open) return Fail(Code::kInvalid, "EXEC without MULTI");
  if (client.multi.is_broken) {
    const bool mixed = client.multi.is_mixed;
    ctx.executor.Forget(client);
    if (!mixed) return Fail(Code::kExecAbort, "");
    return Fail(Code::kExecAbort,
                "Transaction discarded: it has commands for the primary and others for this node");
  }
  TRY_VOID(AwaitQueuedScripts(ctx));
  // Evicting keys to make room for the transaction may remove a watched key.
  if (!ctx.executor.watches().Broken(client)) TRY_VOID(ctx.executor.EnsureQueueFits(ctx));
  if (ctx.executor.watches().Broken(client)) {
    ctx.executor.Forget(client);
    return reply.NullArray();
  }
  ctx.executor.ExecuteQueue(client, ctx.command, reply);
  return {};
}

/// DISCARD -> OK. Ends all watches, too.
Result<void> Discard(CommandContext& ctx, Args /*args*/, Reply& reply) {
  if (!ctx.client.multi.is_open) return Fail(Code::kInvalid, "DISCARD without MULTI");
  ctx.executor.Forget(ctx.client);
  return reply.Ok();
}

/// WATCH key [key ...] -> OK.
Result<void> Watch(CommandContext& ctx, Args args, Reply& reply) {
  if (ctx.client.multi.is_open) return Fail(Code::kInvalid, "WATCH inside MULTI is not allowed");
  // Once a watched key has changed, EXEC will fail, so further watches are unnecessary.
  if (!ctx.client.multi.watch_dirty)
    for (const std::string_view key : args.From(1)) ctx.executor.watches().Watch(ctx.client, key);
  return reply.Ok();
}

/// UNWATCH -> OK.
Result<void> Unwatch(CommandContext& ctx, Args /*args*/, Reply& reply) {
  ctx.executor.watches().Unwatch(ctx.client);
  return reply.Ok();
}

constexpr uint64_t kTransaction = kNoScript | kLoading | kStale;
constexpr uint64_t kEndsTransaction = kNotQueued | kEndsQueue | kUnwatchesInMulti;

constexpr CommandSpec kTransactions[] = {
    {.name = "multi",
     .arity = 1,
     .flags = kTransaction | kFast | kAllowBusy | kNotQueued,
     .keys = {},
     .categories = "transaction",
     .group = "transactions",
     .since = "1.2.0",
     .summary = "Starts a transaction: what follows is queued",
     .syntax = "",
     .handler = Multi},
    {.name = "exec",
     .arity = 1,
     .flags = kTransaction | kSkipSlowlog | kEndsTransaction | kRunsQueue,
     .keys = {},
     .categories = "transaction",
     .group = "transactions",
     .since = "1.2.0",
     .summary = "Runs the queued commands, unless a watched key changed",
     .syntax = "",
     .handler = Exec},
    {.name = "discard",
     .arity = 1,
     .flags = kTransaction | kFast | kAllowBusy | kEndsTransaction,
     .keys = {},
     .categories = "transaction",
     .group = "transactions",
     .since = "2.0.0",
     .summary = "Drops the queued commands and the watches",
     .syntax = "",
     .handler = Discard},
    {.name = "watch",
     .arity = -2,
     .flags = kTransaction | kFast | kAllowBusy | kPrimaryOnly | kNotQueued | kWatches,
     .keys = {1, -1, 1, "RO"},
     .categories = "transaction",
     .group = "transactions",
     .since = "2.2.0",
     .summary = "Cancels the next EXEC if one of the keys changes",
     .syntax = "key [key ...]",
     .handler = Watch},
    {.name = "unwatch",
     .arity = 1,
     .flags = kTransaction | kFast | kAllowBusy | kPrimaryOnly | kUnwatches,
     .keys = {},
     .categories = "transaction",
     .group = "transactions",
     .since = "2.2.0",
     .summary = "Unwatches all keys",
     .syntax = "",
     .handler = Unwatch},
};

}  // namespace

void RegisterTransactions(Registry& registry) { registry.Add(kTransactions); }

}  // namespace cloakroom
