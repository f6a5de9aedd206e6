// SESSION.REMEMBER, RESUME and FORGET: a second secret, for "remember me" cookies.
//
// These commands also need the permission for SESSION.ROTATE or DESTROY, whose effects they have.
// An account that was denied those does not gain them through its categories.

#include <optional>

#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/remembered.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {

/// SESSION.REMEMBER token seconds [SECRET secret] [NS ns] -> nil, or the secret and its end.
Result<void> SessionRemember(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t seconds, args.Integer(2, "seconds is not an integer or out of range"));
  if (seconds < 0 || seconds > kSpanMsMax / kSecondMs)
    return Fail(Code::kOutOfRange, "{} seconds, must be 0 to {}", seconds, kSpanMsMax / kSecondMs);
  TRY(const auto& options, opt::SessionRemember::Parse(args));
  const SessionSpace& space = ctx.keys.sessions();
  const PresentedToken token = TokenOrIdAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  if (const FoundSession found = FindSession(space, token.key, ctx.now, token.ns); found.entry)
    TRY_VOID(CheckMayRun(ctx, "session.rotate", space.NamespaceOf(found.view).name));
  const auto secret = RememberSession(space, token, {seconds * kSecondMs, options.secret}, ctx.now,
                                      ctx.random, ctx.batch);
  if (!secret) return Refuse(ctx, secret.error(), reply);
  seconds == 0 ? WaitUntilFinal(ctx, token) : ApplyAckPolicy(ctx, token);
  if (!*secret) return reply.Null();
  reply.Map(2);
  reply.Pair("secret", (*secret)->secret);
  reply.NamedInteger("until", ctx.ToWall((*secret)->until));
  return {};
}

/// SESSION.RESUME ns secret [options] -> nil, or the session's user and handle. Without PEEK, also
/// its new token, version and expiry times.
Result<void> SessionResume(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionResume::Parse(args));
  if (options.to) TRY_VOID(CheckOwnToken("TO", *options.to));
  TRY_VOID(CheckMayRun(ctx, "session.rotate", args[1]));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  // A nil reply makes the application delete the cookie, so be sure to find the session.
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  const SessionSpace& space = ctx.keys.sessions();
  const std::optional<FoundSession> found = FindRemembered(space, args[1], args[2], ctx.now);
  if (!found) return reply.Null();
  if (!space.OwnsAll() && IsOutgoing(space, *found, ctx.now))
    return AwaitDeparture(ctx, found->key);
  TRY_VOID(AwaitOpenSlot(ctx, found->key));
  if (!MayResume(space, *found, ctx.now)) {
    // The application deletes its cookie now, so no laxer preset may revive the session.
    if (!found->is_device()) AddCut(space, *found, ctx.now, ctx.batch);
    return reply.Null();
  }
  const SessionView& session = found->view;
  TRY_VOID(CheckDevice(ctx, options, *found));
  if (options.peek) {
    reply.Map(2);
    reply.Pair("user", session.user);
    WriteHandle(session.handle(), reply);
    return {};
  }

  ResumeRequest request{.secret = args[2],
                        .may_scatter = ctx.server.cluster == nullptr,
                        .idle_ms = options.idle_ms,
                        .abs_ms = options.abs_ms};
  if (options.to) request.to = *options.to;
  TRY(const IssuedSession issued,
      ResumeSession(space, *found, request, ctx.now, ctx.random, ctx.batch));
  if (!ctx.batch.empty())
    space.writer().ReportLogin(
        session, {.kind = LoginEvent::Kind::kResume, .address = options.from.value_or("")});
  ApplyAckPolicy(ctx, args[1]);
  reply.Map(6);
  reply.Pair("token", issued.token);
  reply.Pair("user", session.user);
  WriteHandle(issued.handle, reply);
  reply.NamedInteger("version", issued.version);
  reply.NamedInteger("deadline", ctx.ToWall(issued.deadline));
  reply.NamedInteger("abs", ctx.ToWall(issued.abs));
  return {};
}

/// SESSION.FORGET ns secret [KEEP] -> 1 if a session has ended, else 0.
Result<void> SessionForget(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionForget::Parse(args));
  TRY_VOID(CheckMayRun(ctx, "session.destroy", args[1]));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  const std::string user = UserOfDeviceId(args[2]);
  if (user.empty()) return reply.Integer(0);
  TRY(const bool is_complete, AwaitDepartures(ctx, args[1], user));
  const SessionSpace& space = ctx.keys.sessions();
  const std::optional<FoundSession> found = FindRemembered(space, args[1], args[2], ctx.now);
  bool has_ended = found.has_value();
  if (found) {
    TRY_VOID(AwaitOpenSlot(ctx, found->key));
    if (options.keep)
      has_ended = EndSecret(space, *found, ctx.now, ctx.batch);
    else
      AddEnd(space, space.NamespaceOf(found->view), found->key, SessionEnd::kDestroyed, ctx.now,
             ctx.batch);
  }
  WaitUntilFinal(ctx, args[1]);
  return ReplyEnded(has_ended ? 1 : 0, is_complete, reply);
}

}  // namespace cloakroom
