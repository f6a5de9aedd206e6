// SESSION.GET, SET, INCR, TOUCH and DESTROY: commands on one session, by its token.

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <optional>

#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/remembered.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"

namespace cloakroom {
namespace {

/// Whether `id` is that of the tombstone which a store leaves at a login: see client/FORMAT.md.
/// Destroying it ends no login, and must not make the new one wait for fsync.
bool IsLoginMarker(std::string_view id) { return id.starts_with("~login:"); }

/// Whether the reply includes meta and fields.
bool WantsData(const opt::SessionGet& options, const SessionView& session) {
  return !options.no_data && (!options.if_newer || session.version > *options.if_newer);
}

/// Like WriteFields(), but writes only the fields that the FIELDS option selects.
void WriteWantedFields(const SessionView& session, const FieldNames& names,
                       const opt::FieldNames& option, size_t header, Reply& reply) {
  if (!option.field_names) return WriteFields(session, names, header, reply);
  std::vector<std::string_view> wanted(option.field_names->begin(), option.field_names->end());
  std::ranges::sort(wanted);
  WriteFields(session, names, header, reply, [&wanted](std::string_view name) {
    return std::ranges::binary_search(wanted, name);
  });
}

/// Writes the user, the version, the time left if it is given, and the fields with their values.
void WriteBriefSession(const SessionView& session, const FieldNames& names,
                       const std::optional<TimeLeft>& left, const opt::SessionGet& options,
                       Reply& reply) {
  const bool data = WantsData(options, session);
  const size_t header = reply.place();
  reply.Array((left ? 4 : 2) + (data ? size_t{2} * session.field_count : 0));
  reply.Bulk(session.user);
  reply.Integer(session.version);
  if (left) {
    reply.Integer(left->ttl);
    reply.Integer(left->quiet);
  }
  if (data) WriteWantedFields(session, names, options, header, reply);
}

/// Writes the JOINED reply: the user, version, handle, time left if it is given, number of
/// metadata pairs, metadata and fields.
void WriteJoinedSession(const SessionView& session, const FieldNames& names,
                        const std::optional<TimeLeft>& left, const opt::SessionGet& options,
                        Reply& reply) {
  const bool data = WantsData(options, session);
  const fmt::format_int version(session.version);
  const fmt::format_int meta_count(data ? CountClientMeta(session, names) : 0);
  char handle[kHandleChars];
  PutHandleText(handle, session.handle());
  const fmt::format_int ttl(left ? left->ttl : 0);
  const fmt::format_int quiet(left ? left->quiet : 0);
  absl::InlinedVector<std::string_view, 6> head = {
      session.user, {version.data(), version.size()}, {handle, kHandleChars}};
  if (left) head.insert(head.end(), {{ttl.data(), ttl.size()}, {quiet.data(), quiet.size()}});
  head.emplace_back(meta_count.data(), meta_count.size());
  WriteJoined({head.data(), head.size()}, session, names, data, data, reply);
}

tl::unexpected<Error> Replaced(const RotatedToken& rotated, TimeMs now) {
  return Fail(Code::kVerbatim, "REPLACED {} milliseconds ago, the session got another token",
              std::max<TimeMs>(now - rotated.rotated_at, 0));
}

/// Fails with REPLACED if `token` is in its grace period, wherever its session is.
Result<void> CheckNotInGrace(const CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  const std::optional<RotatedToken> rotated = space.RotatedTokenAt(token.key, ctx.now);
  if (!rotated || ctx.now >= rotated->grace_until) return {};
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  if (found.state != SessionSpace::TokenState::kLive && !found.elsewhere) return {};
  return Replaced(*rotated, ctx.now);
}

}  // namespace

Result<void> CheckNotReplaced(const CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  if (found.state != SessionSpace::TokenState::kRotated && !found.reused_elsewhere) return {};
  const std::optional<RotatedToken> rotated = space.RotatedTokenAt(token.key, ctx.now);
  if (!rotated) return {};
  return Replaced(*rotated, ctx.now);
}

void WriteFullSession(const CommandContext& ctx, const OpenedSession& opened, const Namespace& ns,
                      const opt::SessionGet& options, Reply& reply) {
  const SessionView& session = opened.found.view;
  const bool data = WantsData(options, session);
  const bool reauth =
      options.max_auth_age_ms && (ctx.now - session.auth_at > *options.max_auth_age_ms ||
                                  IsResumed(ctx.keys.sessions(), session));
  reply.Map((data ? 12 : 10) + (options.mark ? 1 : 0) + (options.seen_version ? 1 : 0) +
            (options.with_ttl ? 2 : 0));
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
  if (options.mark) reply.NamedInteger("mark", AuthMark(ctx.keys.sessions(), session));
  if (options.with_ttl) {
    const TimeLeft left = TimeLeftOf(ctx, opened);
    reply.NamedInteger("ttl", left.ttl);
    reply.NamedInteger("quiet", left.quiet);
  }
  if (options.seen_version) {
    const auto updated = UpdatedFields(ctx.keys.sessions(), session, *options.seen_version);
    reply.Bulk("updated");
    reply.Array(updated.size());
    for (const std::string& name : updated) reply.Bulk(name);
  }
  if (!data) return;
  reply.Bulk("meta");
  WriteMeta(session, *ns.names, reply);
  reply.Bulk("fields");
  const size_t header = reply.place();
  reply.Map(session.field_count);
  WriteWantedFields(session, *ns.names, options, header, reply);
}

/// SESSION.GET token [options] -> nil, or the session in the full, brief or joined form.
Result<void> SessionGet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionGet::Parse(args));
  const SessionSpace& space = ctx.keys.sessions();
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  if (options.no_grace) TRY_VOID(CheckNotInGrace(ctx, token));
  const auto opened = OpenSession(space, token,
                                  {.slide = !options.no_touch,
                                   .may_write = MayWriteForRead(ctx, token),
                                   .record_use = !ctx.client.options.no_touch,
                                   .extend = !options.no_extend},
                                  ctx.now, ctx.batch);
  if (!opened && opened.error().code != Code::kNoSession) return tl::unexpected(opened.error());
  if (!opened) {
    if (token.if_rotated != IfRotated::kReuse) TRY_VOID(CheckNotReplaced(ctx, token));
    HoldForReuse(ctx);
    return reply.Null();
  }
  if (IsFirstUse(opened->found)) [[unlikely]]
    TRY_VOID(AwaitRecordingUse(ctx));
  const SessionView& session = opened->found.view;
  // Stores check a deadline without the data, also in the request that has created the session.
  if (session.unread() && (options.no_touch ? !options.no_data : options.no_extend) &&
      ctx.executor.gate().MayWrite())
    RecordFirstRead(space, opened->found, ctx.now, ctx.batch);
  if (options.mark) TRY_VOID(AwaitDistinctMark(ctx, session));
  if (options.device_cookie || options.from) TRY_VOID(InspectDevice(ctx, options, *opened));
  if (session.compressed_entry != nullptr && WantsData(options, session) && !options.no_touch)
      [[unlikely]]
    ctx.RecordRead(*session.compressed_entry);
  if (opened->slid && ctx.batch.positions().size() == 1)
    ctx.extension = space.ExtensionOf(*opened->found.entry, session, ctx.now);
  const Namespace& ns = space.NamespaceOf(session);
  std::optional<TimeLeft> left;
  if (options.with_ttl) left = TimeLeftOf(ctx, *opened);
  if (options.brief)
    WriteBriefSession(session, *ns.names, left, options, reply);
  else if (options.joined)
    WriteJoinedSession(session, *ns.names, left, options, reply);
  else
    WriteFullSession(ctx, *opened, ns, options, reply);
  return {};
}

/// SESSION.SET token [options] -> the session's new version.
Result<void> SessionSet(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionSet::Parse(args));
  opt::OfToken of_token = options;
  // A request that has read the session presented its token while that was still valid.
  of_token.no_reuse = options.seen_version.has_value();
  const PresentedToken token = TokenAt(ctx, args, 1, of_token);
  TRY_VOID(CheckDatabase(ctx, token));
  SetSessionRequest changes = ChangesOf(options);
  std::optional<UpdateKeeper> keeper = KeeperOf(ctx, token, options);
  if (keeper) keeper->Restrict(changes);
  const auto version = SetSession(ctx.keys.sessions(), token, changes, ctx.now, ctx.batch);
  if (!version && options.logout && OtherShards(ctx, options).EndSeparated(token))
    return reply.Error(version.error());
  if (!version) return Refuse(ctx, version.error(), reply);
  if (options.logout) WaitUntilFinal(ctx, token);
  return reply.Integer(*version);
}

/// SESSION.INCR token field increment [FOLLOW] [NS ns] -> the field's new value.
Result<void> SessionIncr(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const int64_t increment, args.Integer(3, "increment is not an integer or out of range"));
  TRY(const auto& options, opt::SessionIncr::Parse(args));
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  const auto value =
      IncrementSession(ctx.keys.sessions(), token, args[2], increment, ctx.now, ctx.batch);
  if (!value) return Refuse(ctx, value.error(), reply);
  return reply.Integer(*value);
}

/// SESSION.TOUCH token [IDLE seconds] [FOLLOW] [NS ns] -> milliseconds left.
Result<void> SessionTouch(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionTouch::Parse(args));
  const PresentedToken token = TokenAt(ctx, args, 1, options);
  TRY_VOID(CheckDatabase(ctx, token));
  const auto left = TouchSession(ctx.keys.sessions(), token, options.idle_ms, ctx.now, ctx.batch);
  if (!left) return Refuse(ctx, left.error(), reply);
  return reply.Integer(*left);
}

/// SESSION.DESTROY token [token ...] [FOLLOW] [NS ns] -> how many sessions have ended.
Result<void> SessionDestroy(CommandContext& ctx, Args args, Reply& reply) {
  const size_t end = DestroyedEnd(args.all());
  TRY(const auto& options, opt::SessionDestroy::Parse(args, end));
  if (options.ns) TRY_VOID(CheckDatabase(ctx, *options.ns));
  for (size_t i = 1; i < end && !options.ns; ++i)
    TRY_VOID(CheckDatabase(ctx, PresentedToken(args[i])));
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
  // The namespace of an ended token is unknown. If the command names a namespace, apply its ack
  // policy to all tokens, so that the reply's timing reveals nothing about other applications'
  // tokens.
  if (tokens.size() == 1 && IsLoginMarker(args[1]))
    ApplyAckPolicy(ctx, tokens.front());
  else if (options.ns)
    WaitUntilFinal(ctx, *options.ns);
  else
    for (const PresentedToken& token : tokens) WaitUntilFinal(ctx, token);
  // Skip tokens whose slot began to migrate during the wait. EndSuccessors() has already ended
  // their sessions.
  if (has_waited)
    std::erase_if(tokens, [&ctx](const PresentedToken& token) {
      return !ctx.keys.sessions().IsOpen(token.key.slot());
    });
  const size_t lived = DestroySessions(ctx.keys.sessions(), tokens, ctx.now, ctx.batch);
  if (others) others->HoldForSuccessors(lived);
  HoldForReuse(ctx);
  return ReplyEnded(lived + elsewhere, is_complete, reply);
}

}  // namespace cloakroom
