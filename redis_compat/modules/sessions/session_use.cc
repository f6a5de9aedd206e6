// SESSION.GET, SET, INCR, TOUCH and DESTROY: commands on one session, by its token.

#include <algorithm>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

/// Writes what comes before so many fields: the head of a map, or the beginning of a brief reply.
void BeginFields(const SessionView& session, bool brief, size_t count, Reply& reply) {
  if (!brief) return static_cast<void>(reply.Map(count));
  reply.Array(2 + 2 * count);
  reply.Bulk(session.user);
  reply.Integer(session.version);
}

/// Writes the names, numbers and times of a session. `data`: meta and fields follow.
void WriteHead(const CommandContext& ctx, const OpenedSession& opened, const Namespace& ns,
               bool data, bool reauth, bool mark, Reply& reply) {
  const SessionView& session = opened.found.view;
  reply.Map((data ? 12 : 10) + (mark ? 1 : 0));
  reply.Pair("ns", ns.name);
  reply.Pair("user", session.user);
  WriteHandle(session.handle(), reply);
  reply.NamedInteger("version", session.version);
  reply.NamedInteger("created", ctx.ToWall(session.created));
  reply.NamedInteger("seen", ctx.ToWall(opened.seen));
  reply.NamedInteger("auth_at", ctx.ToWall(session.auth_at));
  reply.NamedInteger("deadline", ctx.ToWall(opened.deadline));
  reply.NamedInteger("abs", ctx.ToWall(session.abs()));
  reply.NamedInteger("reauth", reauth ? 1 : 0);
  if (mark) reply.NamedInteger("mark", AuthMark(session));
}

/// As TokenAt. With a namespace, args[i] may also be an id of SESSION.SAVE.
PresentedToken TokenOrIdAt(const CommandContext& ctx, Args args, size_t i,
                           const SessionOptions& options) {
  const PresentedToken token = TokenAt(ctx, args, i, options);
  if (options.ns.empty()) return token;
  PresentedToken id = token;
  id.ns = options.ns;
  id = TokenOfId(ctx.keys.sessions(), id, ctx.now);
  if (id.key == token.key) return token;
  if (ctx.client.auth.rights != nullptr) ConfineToken(ctx, id);
  return id;
}

/// Fails with REPLACED if `token` is rotated and its session lives on, here or in another shard.
Result<void> CheckNotReplaced(const CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  if (found.state != SessionSpace::TokenState::kRotated && !found.reused_elsewhere) return {};
  const std::optional<RotatedToken> rotated = space.RotatedTokenAt(token.key, ctx.now);
  if (!rotated) return {};
  return Fail(Code::kVerbatim, "REPLACED {} milliseconds ago, the session got another token",
              std::max<TimeMs>(ctx.now - rotated->rotated_at, 0));
}

}  // namespace

/// SESSION.GET token [options] -> nil, or ns, user, handle, version, created, seen, auth_at,
/// deadline, abs, reauth and, if the options do not exclude them, meta and fields. With BRIEF:
/// nil, or the user, the version, and the fields with their values. With JOINED: nil, or the user,
/// the version, the handle, the number of pairs of meta, the meta and the fields.
Result<void> SessionGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const SessionOptions& options,
      ParseSessionOptions(args, 2,
                          kOptNames | kOptNoData | kOptNoTouch | kOptIfNewer | kOptMaxAuthAge |
                              kOptNs | kOptBrief | kOptMark | kOptJoined | kOptNoReuse |
                              kOptFollow | kOptDevice | kOptReportOnly | kOptFrom));
  const SessionSpace& space = ctx.keys.sessions();
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  const auto opened =
      OpenSession(space, token, !options.has(kOptNoTouch), ctx.executor.gate().MayWrite(), ctx.now,
                  ctx.batch, !ctx.client.options.no_touch);
  if (!opened && opened.error().code != Code::kNoSession) return tl::unexpected(opened.error());
  if (!opened) {
    if (token.if_rotated != IfRotated::kReuse) TRY_VOID(CheckNotReplaced(ctx, token));
    HoldForReuse(ctx);
    return reply.Null();
  }
  const SessionView& session = opened->found.view;
  const bool mark = options.has(kOptMark);
  if (mark) TRY_VOID(AwaitDistinctMark(ctx, session));
  if (options.has(SessionOption{kOptDevice | kOptFrom}))
    TRY_VOID(InspectDevice(ctx, options, *opened));
  const Namespace& ns = space.NamespaceOf(session);
  const bool data =
      !options.has(kOptNoData) && (!options.has(kOptIfNewer) || session.version > options.if_newer);
  const bool reauth =
      options.has(kOptMaxAuthAge) && ctx.now - session.auth_at > options.max_auth_age_ms;
  const bool brief = options.has(kOptBrief);
  if (session.compressed_entry != nullptr && data && !options.has(kOptNoTouch)) [[unlikely]]
    ctx.RecordRead(*session.compressed_entry);
  if (options.has(kOptJoined)) {
    WriteJoined({session.user, std::to_string(session.version), HandleText(session.handle()),
                 std::to_string(data ? CountClientMeta(session, *ns.names) : 0)},
                session, *ns.names, data, data, reply);
    return {};
  }
  if (!brief) WriteHead(ctx, *opened, ns, data, reauth, mark, reply);
  if (brief && !data) BeginFields(session, brief, 0, reply);
  if (!data) return {};
  if (!brief) {
    reply.Bulk("meta");
    WriteMeta(session, *ns.names, reply);
    reply.Bulk("fields");
  }
  const size_t header = reply.place();
  BeginFields(session, brief, session.field_count, reply);
  if (options.has(kOptNames)) {
    std::vector<std::string_view> wanted(options.fields.begin(), options.fields.end());
    std::ranges::sort(wanted);
    WriteFields(session, *ns.names, header, reply, [&wanted](std::string_view name) {
      return std::ranges::binary_search(wanted, name);
    });
  } else {
    WriteFields(session, *ns.names, header, reply);
  }
  return {};
}

/// SESSION.SET token [options] -> the version.
Result<void> SessionSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const SessionOptions& options,
      ParseSessionOptions(args, 2,
                          kOptIfVer | kOptSince | kOptUnchanged | kOptDel | kOptMeta | kOptFields |
                              kOptNs | kOptIdle | kOptAbs | kOptLogout | kOptFollow));
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  if (options.has(kOptLogout)) TRY_VOID(CheckNodesSupport(ctx, "LOGOUT needs"));
  const auto version =
      SetSession(ctx.keys.sessions(), token, ChangesOf(options), ctx.now, ctx.batch);
  if (!version && options.has(kOptLogout) && OtherShards(ctx, options).EndSeparated(token))
    return reply.Error(version.error());
  if (!version) return Refuse(ctx, version.error(), reply);
  ctx.ends_login = options.has(kOptLogout);
  if (ctx.ends_login) ApplyAckPolicy(ctx, token);
  return reply.Integer(*version);
}

/// SESSION.INCR token field increment [FOLLOW] [NS ns] -> the value.
Result<void> SessionIncr(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t increment, args.Integer(3, "increment is not an integer or out of range"));
  TRY(const SessionOptions& options, ParseSessionOptions(args, 4, kOptNs | kOptFollow));
  const auto value = IncrementSession(ctx.keys.sessions(), TokenAt(ctx, args, 1, options), args[2],
                                      increment, ctx.now, ctx.batch);
  if (!value) return Refuse(ctx, value.error(), reply);
  return reply.Integer(*value);
}

/// SESSION.TOUCH token [IDLE seconds] [FOLLOW] [NS ns] -> milliseconds left.
Result<void> SessionTouch(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const SessionOptions& options, ParseSessionOptions(args, 2, kOptIdle | kOptNs | kOptFollow));
  const auto left = TouchSession(ctx.keys.sessions(), TokenAt(ctx, args, 1, options),
                                 options.get(kOptIdle, options.idle_ms), ctx.now, ctx.batch);
  if (!left) return Refuse(ctx, left.error(), reply);
  return reply.Integer(*left);
}

/// SESSION.DESTROY token [token ...] [FOLLOW] [NS ns] -> how many sessions have ended.
Result<void> SessionDestroy(CommandContext& ctx, Args args, Reply& reply) {
  const size_t end = DestroyedEnd(args);
  TRY(const SessionOptions& options, ParseSessionOptions(args, end, kOptNs | kOptFollow));
  size_t elsewhere = 0;
  bool is_complete = true;
  const bool has_waited = ctx.client.wait.has_call();
  std::optional<OtherShards> others;
  if (ctx.keys.sessions().used_store_features()) {
    const StringSpan argv = args.all().subspan(1, end - 1);
    TRY(is_complete, AwaitDepartures(ctx, argv));
    TRY(elsewhere, others.emplace(ctx, options).EndSuccessors(argv));
  }
  std::vector<PresentedToken> tokens;
  tokens.reserve(end - 1);
  for (size_t i = 1; i < end; ++i) tokens.push_back(TokenOrIdAt(ctx, args, i, options));
  // The namespace of an ended token is not known. If the command names a namespace, all its tokens
  // wait alike. Otherwise the wait would tell something about tokens of other applications.
  if (options.has(kOptNs))
    ApplyAckPolicy(ctx, options.ns);
  else
    for (const PresentedToken& token : tokens) ApplyAckPolicy(ctx, token);
  if (has_waited)  // EndSuccessors has ended the sessions of a slot that has begun to move since
    std::erase_if(tokens, [&ctx](const PresentedToken& token) {
      return !ctx.keys.sessions().IsOpen(token.key.slot());
    });
  const size_t lived = DestroySessions(ctx.keys.sessions(), tokens, ctx.now, ctx.batch);
  if (others) others->HoldForSuccessors(lived);
  HoldForReuse(ctx);
  return ReplyEnded(lived + elsewhere, is_complete, reply);
}

}  // namespace cloakroom
