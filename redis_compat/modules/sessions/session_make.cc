// SESSION.CREATE, ANON, PUT, ROTATE and SECRET: commands that create sessions, or new tokens.

#include <algorithm>
#include <string>
#include <vector>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/base/base64url.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/undelivered.h"

namespace cloakroom {
namespace {

SessionRequest RequestOf(const CommandContext& ctx, std::string_view ns, std::string_view user,
                         const opt::OfNewSession& options) {
  SessionRequest request;
  request.ns = ns;
  request.user = user;
  request.idle_ms = options.idle_ms;
  request.abs_ms = options.abs_ms;
  request.auth_at = AuthTimeOf(ctx, options);
  request.cap = options.cap;
  request.meta = options.meta;
  request.fields = options.fields;
  return request;
}

constexpr UndeliveredToken kMade = {.operation = &EndUndeliveredSession,
                                    .outcome = "The session was created and then ended, because",
                                    .token = {}};
constexpr UndeliveredToken kRotated = {
    .operation = &RecordUndeliveredRotation,
    .outcome = "The session has a new token, which repeating the ROTATE returns for a minute, but",
    .token = {}};
// The fallback for an undelivered token after a failover. The new primary has a different login key
// and cannot recompute the token, so the session is ended.
constexpr UndeliveredToken kLost = {
    .operation = &EndUndeliveredSession, .outcome = "The session has ended, because", .token = {}};
constexpr UndeliveredToken kLoggedIn = {kRotated.operation, kRotated.outcome, {}, &kLost};

void WriteIssued(const IssuedSession& issued, TimeMs wall_offset_ms, Reply& reply) {
  reply.Map(6);
  reply.Pair("token", issued.token);
  WriteHandle(issued.handle, reply);
  reply.NamedInteger("version", issued.version);
  reply.NamedInteger("deadline", ToWall(issued.deadline, wall_offset_ms));
  reply.NamedInteger("abs", ToWall(issued.abs, wall_offset_ms));
  reply.Bulk("evicted");
  reply.Array(issued.evicted.size());
  for (const SessionHandle& handle : issued.evicted) reply.Bulk(HandleText(handle));
}

/// Replies with a new token and its session.
///   undelivered  what to do about the token if replicas do not acknowledge it in time
Result<void> ReplyIssued(CommandContext& ctx, const IssuedSession& issued,
                         UndeliveredToken undelivered, Reply& reply) {
  if (ctx.awaited != nullptr) [[unlikely]] {
    undelivered.token = KeyOfToken(issued.token);
    ctx.executor.acks().SetNewToken(undelivered);
  }
  WriteIssued(issued, ctx.wall_offset_ms, reply);
  return {};
}

/// Holds the reply until other shards report their evictions, and adds those to the reply.
void EvictElsewhere(const CommandContext& ctx, OtherShards& others, const IssuedSession& issued) {
  if (!others.NeedsEvictions()) [[likely]]
    return;
  others.Evict(KeyOfToken(issued.token),
               [issued, wall_offset_ms = ctx.wall_offset_ms,
                protocol = ctx.client.protocol](const std::vector<SessionHandle>& evicted) {
                 IssuedSession all = issued;
                 all.evicted.insert(all.evicted.end(), evicted.begin(), evicted.end());
                 all.evicted.resize(std::min(all.evicted.size(), kEvictedListedMax));
                 std::string out;
                 Reply reply(out, protocol);
                 WriteIssued(all, wall_offset_ms, reply);
                 return reply.out();
               });
}

/// Fails with REPLACED if another command has rotated `token`, even to the same new token.
Result<void> CheckFirstRotation(CommandContext& ctx, const PresentedToken& token) {
  // This command's own move to another shard has replaced the token too.
  if (ctx.client.wait.Progress<Wait::Call>().id != 0) return {};
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  if (IsOutgoing(space, found, ctx.now)) return AwaitDeparture(ctx, found.key);
  return CheckNotReplaced(ctx, token);
}

}  // namespace

/// SESSION.CREATE ns user [options] -> the new session's token, handle, version and expiry times,
/// and the sessions that it evicted.
Result<void> SessionCreate(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionCreate::Parse(args));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  OtherShards others(ctx, options);
  others.ExpectLogin(args[1], args[2]);
  const auto created = CreateSession(ctx.keys.sessions(), RequestOf(ctx, args[1], args[2], options),
                                     ctx.now, ctx.random, ctx.batch);
  if (!created) return tl::unexpected(others.Refusal(created.error()));
  const IssuedSession& issued = *created;
  TRY_VOID(BindAtFirstSession(ctx, args));
  TRY_VOID(others.AgreeToCreate(args[1], args[2]));
  if (!issued.evicted.empty() || others.NeedsEvictions()) [[unlikely]] {
    TRY_VOID(AwaitReplicasToEvict(ctx, args[1]));
    EvictElsewhere(ctx, others, issued);
  }
  ApplyAckPolicy(ctx, args[1]);
  return ReplyIssued(ctx, issued, kMade, reply);
}

/// SESSION.ANON ns [options] -> the same fields as SESSION.CREATE.
Result<void> SessionAnon(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY(const auto& options, opt::SessionAnon::Parse(args));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  TRY(const IssuedSession issued,
      CreateSession(ctx.keys.sessions(), RequestOf(ctx, args[1], {}, options), ctx.now, ctx.random,
                    ctx.batch));
  TRY_VOID(BindAtFirstSession(ctx, args));
  ApplyAckPolicy(ctx, args[1]);
  return ReplyIssued(ctx, issued, kMade, reply);
}

/// SESSION.PUT ns token user|"" [options] -> the version and expiry time, or nil if the NX or XX
/// condition is not met.
Result<void> SessionPut(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckOwnToken("token", args[2]));
  if (!args[3].empty()) TRY_VOID(CheckUser(args[3]));
  TRY(const auto& options, opt::SessionPut::Parse(args));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  PutCondition condition;
  condition.only_new = options.nx;
  condition.only_existing = options.xx;
  condition.version = options.if_version;
  OtherShards others(ctx, options);
  others.ExpectLogin(args[1], args[3]);
  const auto put = PutSession(ctx.keys.sessions(), TokenAt(ctx, args, 2),
                              RequestOf(ctx, args[1], args[3], options), condition, ctx.now,
                              ctx.random, ctx.batch);
  if (!put) return Refuse(ctx, others.Refusal(put.error()), reply);
  if (!put->done) return reply.Null();
  TRY_VOID(BindAtFirstSession(ctx, args));
  TRY_VOID(others.AgreeToPut(args[1], TokenAt(ctx, args, 2), args[3]));
  if (others.NeedsEvictions()) others.Evict(TokenAt(ctx, args, 2).key);
  ApplyAckPolicy(ctx, args[1]);
  reply.Map(2);
  reply.NamedInteger("version", put->version);
  reply.Bulk("deadline");
  return reply.Integer(ctx.ToWall(put->deadline));
}

/// SESSION.ROTATE token [options] -> the same fields as SESSION.CREATE.
Result<void> SessionRotate(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionRotate::Parse(args));
  RotateRequest request;
  if (options.to) {
    TRY_VOID(CheckOwnToken("TO", *options.to));
    request.to = *options.to;
  }
  request.changes = ChangesOf(options);
  request.changes.seen = options.seen_version;
  request.user = options.user;
  request.reauth = options.reauth;
  request.auth_at = AuthTimeOf(ctx, options);
  request.grace_ms = options.grace_ms;
  request.cap = options.cap;
  request.login_key = ctx.executor.login_key();
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  std::optional<UpdateKeeper> keeper = KeeperOf(ctx, token, options);
  if (keeper) keeper->Restrict(request.changes);
  OtherShards others(ctx, options);
  if (options.no_reuse) TRY_VOID(CheckFirstRotation(ctx, token));
  others.FindEarlierLogin(args[1]);
  if (request.IsLogin()) {
    const SessionSpace& space = ctx.keys.sessions();
    const SessionSpace::Found found = space.Find(token.key, ctx.now);
    if (found.entry != nullptr)
      others.ExpectLogin(space.NamespaceOf(found.view).name,
                         request.user.value_or(found.view.user));
  }
  const UndeliveredToken& undelivered = request.IsLogin() && !request.to ? kLoggedIn : kRotated;
  TRY(const std::optional<IssuedSession> remote, others.LogInRemotely(token, request));
  if (remote) {
    EvictElsewhere(ctx, others, *remote);
    return ReplyIssued(ctx, *remote, undelivered, reply);
  }
  auto rotated = RotateSession(ctx.keys.sessions(), token, request, ctx.now, ctx.random, ctx.batch);
  if (!rotated) return Refuse(ctx, others.Refusal(rotated.error()), reply);
  TRY_VOID(others.AgreeToRotate(token));
  EvictElsewhere(ctx, others, *rotated);
  if (ctx.client.multi.in_exec && SlotOf(rotated->token) != token.key.slot())
    static_cast<void>(ctx.executor.forecast().Refuses(ctx.command, Obstacle::kNested));
  ApplyAckPolicy(ctx, TokenAt(ctx, args, 1));
  return ReplyIssued(ctx, *rotated, undelivered, reply);
}

/// SESSION.SECRET ns id -> a secret from which two requests with this id derive the same new one.
/// The id need not have a session, because the first request may already have ended it.
Result<void> SessionSecret(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  // The secret leads from an old id to a login, so the permission to read is not enough.
  TRY_VOID(CheckMayRun(ctx, "session.rotate", args[1]));
  TRY_VOID(CheckDatabase(ctx, args[1]));
  // Each node has its own login key, and both requests must get the same reply.
  if (ctx.shard.following())
    return Fail(Code::kVerbatim, "READONLY Only a primary can answer SESSION.SECRET");
  // The label and the length keep this message apart from all others under the same key.
  const std::string message = fmt::format("secret {} {}{}", args[1].size(), args[1], args[2]);
  const Sha256Hash hash = HmacSha256(ctx.executor.login_key(), message);
  return reply.Bulk(ToBase64Url({reinterpret_cast<const char*>(hash.data()), hash.size()}));
}

}  // namespace cloakroom
