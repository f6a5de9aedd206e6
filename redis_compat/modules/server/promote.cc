// PROMOTE, which makes a replica a primary and chooses how many delayed records to apply.

#include <string>
#include <utility>

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/events/audit_log.h"
#include "redis_compat/modules/all_modules.h"
#include "redis_compat/modules/server/promotion_reply.h"
#include "store/base/log.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {
namespace {

Result<PromotionPoint> ReadPoint(Args args, const ReplicationStatus& status) {
  PromotionPoint point;
  if (args.size() == 2 && args.Is(1, "ALL")) return point;
  if (args.size() == 2 && args.Is(1, "NONE")) {
    point.sequence = status.newest;
    return point;
  }
  if (args.size() != 3 || !args.Is(1, "UNTIL"))
    return Fail(Code::kInvalid, "PROMOTE takes ALL, NONE, or UNTIL with FLUSH, a record or a time");
  if (args.Is(2, "FLUSH")) {
    point.before_flush = true;
    return point;
  }
  TRY(const RecoverUntil until, ParseRecoverUntil(std::string(args[2])));
  point.sequence = until.sequence;
  point.time_ms = until.time_ms;
  return point;
}

/// PROMOTE ALL | NONE | UNTIL FLUSH | UNTIL record | UNTIL time -> OK when this server is a
/// primary. Other clients are served meanwhile.
Result<void> Promote(CommandContext& ctx, Args args, Reply& reply) {
  const bool asked = std::holds_alternative<Wait::Promotion>(ctx.client.wait.progress);
  const ReplicationStatus status = ctx.server.replication.status();
  TRY(const PromotionPoint point, ReadPoint(args, status));
  if (status.failover != FailoverState::kNone)
    return Fail(Code::kInvalid, "PROMOTE not allowed while failing over.");
  HoldPromotionReply(ctx);
  if (!status.is_replica)
    return asked ? reply.Ok() : Fail(Code::kInvalid, "This server is a primary already");
  if (status.promoting) {
    if (!asked) return Fail(Code::kInvalid, "This server is becoming a primary already");
    return ctx.Suspend(await::Event::kPromotionEnded);
  }
  if (asked)
    return Fail(Code::kUnavailable,
                "This server did not become a primary: see its log for the reason");
  TRY(const bool done, ctx.server.replication.Promote(point));
  if (!args.Is(1, "ALL")) LogLine(LogLevel::kWarning, kRollbackWarning);
  if (done) return reply.Ok();
  ctx.client.wait.progress = Wait::Promotion{};
  return ctx.Suspend(await::Event::kPromotionEnded);
}

}  // namespace

void RegisterPromote(Registry& registry) {
  // Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
  // handler.
  static const CommandSpec kPromote[] = {
      {"promote", -2, kAdmin | kAudited | kNoScript | kNoMulti | kStale, kNoKeys, "", "server",
       "7.0.0", "Makes a replica a primary, and applies all, some or none of its delayed changes",
       "<ALL | NONE | UNTIL point>", Promote},
  };
  registry.Add(kPromote);
}

}  // namespace cloakroom
