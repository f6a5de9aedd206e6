// SESSION.BLOCK, UNBLOCK and BLOCKED. store/cluster/logins/PROTOCOL.md explains how a block
// reaches the logins of other shards.

#include <optional>

#include "redis_compat/command/cluster/cluster_control.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/base/inject_bug.h"
#include "store/cluster/logins/cross_shard_logins.h"
#include "store/operations/sessions/user.h"
#include "store/rows/row_scan.h"
#include "store/rows/user_block.h"

namespace cloakroom {
namespace {

/// Whether `old` is the same block as `block`, stored by an earlier attempt of this command.
bool RepeatsBlock(const CommandContext& ctx, const UserBlock& old, const UserBlock& block) {
  return ctx.client.route.is_gathered && old.span_ms == block.span_ms && old.by == block.by &&
         old.reason == block.reason && block.deadline - old.deadline <= kSecondMs;
}

/// Stores the block in the user's shard. May suspend the command.
Result<void> StoreBlock(CommandContext& ctx, std::string_view ns, std::string_view user,
                        const opt::SessionBlock& options) {
  TRY_VOID(AwaitBlocksAnnounced(ctx, ns));
  const RowKey key = BlockKey(ns, user);
  const UserBlock block{ctx.ToWall(ctx.now), options.for_ms.value_or(0), ctx.client.auth.user,
                        options.reason.value_or(""),
                        options.for_ms ? ctx.now + *options.for_ms : kNoDeadline};
  const std::optional<UserBlock> old = UserBlock::At(ctx.keys, key, ctx.now);
  if (old && RepeatsBlock(ctx, *old, block)) return {};
  block.Put(ctx.keys, key, ctx.batch);
  ctx.services.audit().ExpectSuccess({.event = AuditEvent::kBlock,
                                      .ns = ns,
                                      .user = user,
                                      .reason = block.reason,
                                      .span_ms = block.span_ms});
  // Another shard may have run its part of the command earlier, and accepted a login since. Record
  // a new block like a session in transit, so that the command is repeated on all shards.
  CrossShardLogins* const logins =
      ctx.server.cluster == nullptr ? nullptr : ctx.server.cluster->logins();
  if (logins != nullptr && !old && !InjectBug(Bug::kBlocksInOneRound))
    logins->transits().Record(ns, user);
  return {};
}

void WriteBlock(const CommandContext& ctx, std::string_view user, const UserBlock& block,
                Reply& reply) {
  reply.Map(5);
  reply.Pair("user", user);
  reply.Pair("reason", block.reason);
  reply.Pair("by", block.by);
  reply.NamedInteger("since", block.since_wall);
  reply.NamedInteger("until", block.deadline == kNoDeadline ? 0 : ctx.ToWall(block.deadline));
}

}  // namespace

/// SESSION.BLOCK ns user [FOR seconds] [REASON text] -> the number of sessions ended. If the user
/// may have sessions in other shards, every shard executes the command.
Result<void> SessionBlock(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionBlock::Parse(args));
  if (options.reason && options.reason->size() > kBlockReasonBytesMax)
    return Fail(Code::kOutOfRange, "REASON has {} bytes, must be at most {}",
                options.reason->size(), kBlockReasonBytesMax);
  TRY_VOID(AwaitCheckedLogins(ctx, args[1], args[2]));
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], args[2]));
  if (AsksToConfirm(ctx, args[1], args[2], reply)) return {};
  const SessionSpace& space = ctx.keys.sessions();
  if (space.Owns(SlotOf(args[2]))) TRY_VOID(StoreBlock(ctx, args[1], args[2], options));
  ExpectNamespace(ctx, args[1]);
  WaitUntilFinal(ctx, args[1]);
  return ReplyEnded(
      EndSessionsOfBlocked(space, args[1], args[2], ctx.now, ctx.batch, ctx.client.auth.user),
      is_complete, reply);
}

/// SESSION.UNBLOCK ns user -> 1, or 0 if the user was not blocked.
Result<void> SessionUnblock(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  if (!IsBlocked(ctx.keys, args[1], args[2], ctx.now)) return reply.Integer(0);
  BlockKey(args[1], args[2]).Delete(ctx.keys, ctx.batch);
  ctx.services.audit().ExpectSuccess({AuditEvent::kUnblock, args[1], args[2]});
  return reply.Integer(1);
}

/// SESSION.BLOCKED ns USER user -> nil, or a map with `user`, `reason`, `by`, `since` and `until`.
/// SESSION.BLOCKED ns [CURSOR c] [COUNT n] -> the next cursor and a page of blocks.
Result<void> SessionBlocked(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionBlocked::Parse(args));
  if (options.user) {
    if (options.cursor || options.count)
      return Fail(Code::kInvalid, "USER cannot be used with CURSOR or COUNT");
    const auto block = UserBlock::At(ctx.keys, BlockKey(args[1], *options.user), ctx.now);
    if (!block) return reply.Null();
    WriteBlock(ctx, *options.user, *block, reply);
    return {};
  }
  TRY(const RowPage page,
      ScanRows(ctx.keys, ctx.now, kBlocksDb, args[1], CursorOf(options), PageSizeOf(options)));
  reply.Array(2);
  reply.BulkInteger(page.cursor);
  reply.Array(page.entries.size());
  for (const Entry* const entry : page.entries)
    WriteBlock(ctx, RowName::Of(entry->key()).user, UserBlock::Of(ctx.keys, *entry), reply);
  return {};
}

}  // namespace cloakroom
