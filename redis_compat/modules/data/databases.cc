#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/data/database_index.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/namespace_binding.h"
#include "store/sessions/session_space.h"

namespace cloakroom {
namespace {

/// DBSIZE -> the number of keys in this database.
Result<void> DbSize(CommandContext& ctx, Args, Reply& reply) {
  return reply.Integer(static_cast<int64_t>(ctx.keys.OwnSize(ctx.db())));
}

/// SWAPDB index1 index2 -> OK. All clients see the other database at once.
Result<void> SwapDb(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t db, ParseInt32(args, 1, "invalid first DB index"));
  TRY(const int64_t db2, ParseInt32(args, 2, "invalid second DB index"));
  TRY_VOID(CheckDatabase(ctx, db));
  TRY_VOID(CheckDatabase(ctx, db2));
  if (ctx.executor.forecast().Refuses(ctx.command, Obstacle::kAllDatabases))
    return Fail(Code::kUnavailable, "SWAPDB is not allowed in a cluster of several shards");
  if (db != db2) ctx.batch.SwapDb(static_cast<uint32_t>(db), static_cast<uint32_t>(db2));
  return reply.Ok();
}

/// Parses [ASYNC | SYNC]. The keys disappear immediately in both modes. SYNC also frees their
/// memory before replying, which blocks all clients.
Result<void> ParseFlushMode(CommandContext& ctx, Args args) {
  if (args.size() == 1) return {};
  const bool sync = args.Is(1, "SYNC");
  if (args.size() > 2 || (!sync && !args.Is(1, "ASYNC")))
    return Fail(Code::kInvalid, "syntax error");
  ctx.free_at_once = sync;
  return {};
}

/// FLUSHDB [ASYNC | SYNC] -> OK.
Result<void> FlushDb(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(ParseFlushMode(ctx, args));
  ctx.batch.FlushDb(ctx.db());
  return reply.Ok();
}

/// FLUSHALL [ASYNC | SYNC] -> OK. Ends all sessions, too.
Result<void> FlushAll(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(ParseFlushMode(ctx, args));
  TRY(const bool is_complete, AwaitDepartures(ctx, "", ""));
  // A namespace from before bindings would be freed, and then count as new.
  if (ctx.keys.sessions().NamespaceCount() > 1 && MayRecordBindings(ctx))
    BeginBindings(ctx.keys.sessions(), ctx.batch);
  ctx.batch.FlushAll();
  if (ctx.keys.sessions().table().size() > 0) ctx.batch.Require(AckLevel::kSafe);
  return is_complete ? reply.Ok() : ReplyEnded(0, false, reply);
}

constexpr Routing kFlushAllRouting{.scope = Routing::Scope::kAllShards,
                                   .on_transit = Routing::OnTransit::kUntilTimeout};

// Command table columns: name, arity, flags, keys, ACL categories, group, first version, summary,
// syntax, handler.
constexpr CommandSpec kDatabases[] = {
    {"dbsize", 1, kReadonly | kFast, kNoKeys, "keyspace", "server", "1.0.0",
     "Counts the keys of the database", "", DbSize,
     "request_policy:all_shards response_policy:agg_sum", kToAllShards},
    {"flushall", -1, kWrite | kAudited, kNoKeys, "keyspace dangerous", "server", "1.0.0",
     "Deletes every key of every database, and ends every session", "[ASYNC | SYNC]", FlushAll,
     kTipAllShards, kFlushAllRouting},
    {"flushdb", -1, kWrite | kAudited, kNoKeys, "keyspace dangerous", "server", "1.0.0",
     "Deletes every key of the database", "[ASYNC | SYNC]", FlushDb, kTipAllShards, kToAllShards},
    {"swapdb", 3, kWrite | kAudited | kFast, kNoKeys, "keyspace dangerous", "server", "4.0.0",
     "Exchanges two databases", "index1 index2", SwapDb},
};

}  // namespace

void RegisterDatabases(Registry& registry) { registry.Add(kDatabases); }

}  // namespace cloakroom
