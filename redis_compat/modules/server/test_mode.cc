// TEST.RESET and TEST.ADVANCE, with which an application's tests control a server in test mode.

#include "redis_compat/command/context.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/all_modules.h"

namespace cloakroom {
namespace {

Result<void> CheckInTestMode(const CommandContext& ctx) {
  if (ctx.server.options.Get("test-mode") == "yes") return {};
  return Fail(Code::kUnavailable, "'{}' needs a server that was started with test-mode yes",
              ctx.command.full_name);
}

/// TEST.RESET -> OK.
Result<void> TestReset(CommandContext& ctx, Args /*args*/, Reply& reply) {
  TRY_VOID(CheckInTestMode(ctx));
  ctx.executor.ResetState();
  ctx.executor.ResetStats();
  return reply.Ok();
}

/// TEST.ADVANCE milliseconds -> OK.
Result<void> TestAdvance(CommandContext& ctx, Args args, Reply& reply) {
  // The total advance may exceed any timeout, but a session's age plus timeout must fit in 40 bits.
  constexpr TimeMs kTotalMaxMs = 2 * kSpanMsMax;
  TRY_VOID(CheckInTestMode(ctx));
  TRY(const TimeMs span_ms, args.Integer(1, "milliseconds is not an integer or out of range"));
  const TimeMs left_ms = kTotalMaxMs + ctx.wall_offset_ms;
  if (span_ms < 0 || span_ms > left_ms)
    return Fail(
        Code::kOutOfRange,
        "milliseconds {}, must be 0 to {}: time advances by at most 20 years between resets",
        span_ms, left_ms);
  ctx.executor.AdvanceTime(span_ms);
  return reply.Ok();
}

// Command table columns: name, arity, flags, keys, categories, group, since, summary, syntax,
// handler.
constexpr CommandSpec kTestModeCommands[] = {
    {"test.advance", 2, kAdmin | kNoScript | kNoMulti | kExemptAsRefused, kNoKeys, "", "server",
     "0.5.0", "In test mode, makes everything that is stored older", "milliseconds", TestAdvance},
    {"test.reset", 1, kAdmin | kNoScript | kNoMulti | kExemptAsRefused, kNoKeys, "", "server",
     "0.5.0", "In test mode, removes all data, policies and blocks", "", TestReset},
};

}  // namespace

void RegisterTestMode(Registry& registry) { registry.Add(kTestModeCommands); }

}  // namespace cloakroom
