// SESSION.CHECK, which reports whether the sessions of open WebSockets are still live.

#include <optional>
#include <set>
#include <vector>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/user_update.h"

namespace cloakroom {
namespace {

Result<opt::SessionCheck> ParseCheck(Args args) {
  constexpr size_t kPairsMax = 1000;
  TRY(auto options, opt::SessionCheck::Parse(args));
  const StringSpan names = ListOf(options.users_and_handles);
  const size_t pairs = names.size() / 2;
  if (pairs == 0 || pairs > kPairsMax)
    return Fail(Code::kOutOfRange, "USERS {}, must be 1 to {}", pairs, kPairsMax);
  TRY_VOID(CheckNamespace(args[1]));
  for (size_t i = 0; i < pairs; ++i) TRY_VOID(CheckUser(names[2 * i]));
  return options;
}

/// Touches each of the live sessions in `keys`. May suspend the command.
Result<void> TouchAll(CommandContext& ctx, const std::set<SessionKey>& keys) {
  const SessionSpace& space = ctx.keys.sessions();
  for (const SessionKey& key : keys) {
    TRY_VOID(AwaitOpenSlot(ctx, key));
    PresentedToken token({}, key);
    token.is_from_client = false;
    TRY_VOID(OpenSession(space, token, {.slide = true, .may_write = ctx.executor.gate().MayWrite()},
                         ctx.now, ctx.batch));
  }
  return {};
}

}  // namespace

bool FindCheckedUsers(Args args, std::vector<size_t>& keys) {
  const auto options = ParseCheck(args);
  if (!options) return false;
  const auto first = static_cast<size_t>(options->users_and_handles->data() - args.all().data());
  for (size_t i = 0; i < options->users_and_handles->size(); i += 2) keys.push_back(first + i);
  return true;
}

/// SESSION.CHECK ns [TOUCH] [PARTIAL] USERS n user handle ... -> each session's AuthMark, or nil if
/// it is not live. PARTIAL only affects the node that merges the replies of several shards.
Result<void> SessionCheck(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, ParseCheck(args));
  // A handle is not secret, so the permission to check a session must not keep it alive.
  if (options.touch) TRY_VOID(CheckMayRun(ctx, "session.touch", args[1]));
  // A lagging replica would wrongly report a new session as ended.
  if (ctx.shard.following())
    return Fail(Code::kVerbatim, "READONLY Only a primary can answer SESSION.CHECK");
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  const Namespace* const ns = space.FindNamespace(args[1]);
  const StringSpan pairs = *options.users_and_handles;
  std::set<SessionKey> touched;
  reply.Array(pairs.size() / 2);
  for (size_t i = 0; i < pairs.size(); i += 2) {
    const FoundSession found = FindByHandle(space, ns, pairs[i], pairs[i + 1], ctx.now);
    if (found.state != SessionSpace::TokenState::kLive) {
      reply.Null();
      continue;
    }
    if (!space.OwnsAll() && IsOutgoing(space, found, ctx.now))
      return AwaitDeparture(ctx, found.key);
    TRY_VOID(AwaitDistinctMark(ctx, found.view));
    if (options.touch) touched.insert(found.key);
    reply.Integer(AuthMark(ctx.keys.sessions(), found.view));
  }
  return TouchAll(ctx, touched);
}

}  // namespace cloakroom
