// SESSION.LOAD and SAVE: commands for session stores whose framework owns the ids.

#include <string>

#include "redis_compat/command/login_age.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/operations/sessions/adoption.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"

namespace cloakroom {
namespace {

/// Returns the session id of a command whose arguments begin with `ns id`.
Result<PresentedToken> IdOf(Args args) {
  TRY_VOID(CheckNamespace(args[1]));
  PresentedToken id(args[2]);
  id.ns = args[1];
  return id;
}

Result<SaveRequest> SaveRequestOf(const CommandContext& ctx, const opt::SessionSave& options) {
  SaveRequest request = {.only_new = options.nx,
                         .only_existing = options.xx,
                         .replaces = options.replace,
                         .restarts = options.restart,
                         .auth_at = AuthTimeOf(ctx, options),
                         .idle_ms = options.idle_ms,
                         .deleted = ListOf(options.deleted),
                         .meta = ListOf(options.meta),
                         .fields = ListOf(options.fields),
                         .order = ListOf(options.order)};
  if (options.user || options.logout) request.user = options.user.value_or("");
  if (!options.if_handle) return request;
  TRY(request.handle, HandleOf(*options.if_handle, "IFHANDLE"));
  return request;
}

bool HasOnlyOptionsOfAdoption(const opt::SessionSave& options) {
  return options.if_handle && options.user && !options.xx && !options.replace && !options.restart &&
         !options.auth_at && !options.auth_age_ms && !options.idle_ms && !options.deleted &&
         !options.fields && !options.order && !options.seen_version;
}

/// Describes an adoption to other shards: as a login from when the session began, without a limit.
opt::ForOtherShards AsEarlierLogin(const CommandContext& ctx, const SessionView& session) {
  opt::ForOtherShards login;
  // AuthTimeOf adds the time for which the command has waited. The extra millisecond lets a
  // revocation in the session's first one count.
  const TimeMs waited_ms = WaitedMs(ctx.client.received_ms, ctx.shard.steady());
  login.auth_age_ms = ctx.now - session.created - waited_ms + 1;
  login.cap = SessionCap();
  return login;
}

/// SESSION.SAVE ns id IFHANDLE handle USER user ADOPT version [META ...]: see adoption.h.
Result<void> SaveAdoption(CommandContext& ctx, const PresentedToken& id,
                          const opt::SessionSave& options, Reply& reply) {
  if (!HasOnlyOptionsOfAdoption(options))
    return Fail(Code::kInvalid, "ADOPT needs IFHANDLE and USER, and takes only META besides");
  TRY(const SessionHandle handle, HandleOf(*options.if_handle, "IFHANDLE"));
  const SessionSpace& space = ctx.keys.sessions();
  const PresentedToken token = TokenOfId(space, id, ctx.now);
  const std::optional<FoundSession> found =
      FindAdoptable(space, token, handle, *options.adopted_version, ctx.now);
  if (!found) return reply.Null();

  const Namespace& ns = space.NamespaceOf(found->view);
  const std::string_view user = *options.user;
  const opt::ForOtherShards login = AsEarlierLogin(ctx, found->view);
  OtherShards others(ctx, login);
  auto admitted = [&]() -> Result<void> {
    TRY_VOID(CheckAuthAt(space, &ns, user, AuthTimeOf(ctx, login), ctx.now, ctx.now));
    return others.AgreeToPut(id.ns, token, user);
  }();
  if (!admitted) {
    const Code code = admitted.error().code;
    if (code != Code::kRevoked && code != Code::kBlocked) return admitted;
    AddEnd(space, ns, found->key, SessionEnd::kRevoked, ctx.now, ctx.batch);
    WaitUntilFinal(ctx, id.ns);
    return reply.Null();
  }
  TRY_VOID(AdoptSession(space, *found, user, ListOf(options.meta), ctx.now, ctx.batch));
  ApplyAckPolicy(ctx, id.ns);
  reply.Array(2);
  reply.Bulk(id.text);
  return reply.Bulk(HandleText(handle));
}

}  // namespace

/// SESSION.LOAD ns id [options] -> nil, or the id, the idle timeout in seconds, the milliseconds
/// until a use would extend the session, the handle, the user, with WITHVERSION the version,
/// with WITHTTL the milliseconds left, and the fields with their values.
Result<void> SessionLoad(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const PresentedToken id, IdOf(args));
  TRY(const auto& options, opt::SessionLoad::Parse(args));
  TRY_VOID(CheckDatabase(ctx, id.ns));
  const SessionSpace& space = ctx.keys.sessions();
  const PresentedToken token = TokenOfId(space, id, ctx.now);
  const auto opened =
      OpenSession(space, token, {.may_write = MayWriteForRead(ctx, token)}, ctx.now, ctx.batch);
  if (!opened && opened.error().code != Code::kNoSession) return tl::unexpected(opened.error());
  if (!opened) {
    HoldForReuse(ctx);
    return reply.Null();
  }
  if (IsFirstUse(opened->found)) [[unlikely]]
    TRY_VOID(AwaitRecordingUse(ctx));
  const SessionView& session = opened->found.view;
  const Namespace& ns = space.NamespaceOf(session);
  if (session.compressed_entry != nullptr) [[unlikely]]
    ctx.RecordRead(*session.compressed_entry);
  if (session.unread() && ctx.executor.gate().MayWrite())
    RecordFirstRead(space, opened->found, ctx.now, ctx.batch);
  if (session.unused()) RecordUseInMemory(opened->found, ctx.now);
  const TimeMs idle_seconds = session.idle_ms / kSecondMs;
  const TimeLeft left = TimeLeftOf(ctx, *opened);
  const size_t head_size = 5 + (options.with_version ? 1 : 0) + (options.with_ttl ? 1 : 0);
  if (options.joined) {
    const std::string idle = std::to_string(idle_seconds);
    const std::string quiet = std::to_string(left.quiet);
    const std::string handle = HandleText(session.handle());
    const std::string version = std::to_string(session.version);
    const std::string ttl = options.with_ttl ? std::to_string(left.ttl) : "";
    const std::string_view head[] = {
        id.text, idle, quiet, handle, session.user, options.with_version ? version : ttl, ttl};
    WriteJoined({head, head_size}, session, *ns.names, false, true, reply);
    return {};
  }
  const size_t header = reply.place();
  reply.Array(head_size + size_t{2} * session.field_count);
  reply.Bulk(id.text);
  reply.Integer(idle_seconds);
  reply.Integer(left.quiet);
  reply.Bulk(HandleText(session.handle()));
  reply.Bulk(session.user);
  if (options.with_version) reply.Integer(session.version);
  if (options.with_ttl) reply.Integer(left.ttl);
  WriteFields(session, *ns.names, header, reply);
  return {};
}

/// SESSION.SAVE ns id [options] -> the id and the handle, or nil if a condition is not met.
Result<void> SessionSave(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const PresentedToken id, IdOf(args));
  TRY(const auto& options, opt::SessionSave::Parse(args));
  TRY_VOID(CheckDatabase(ctx, id.ns));
  if (options.adopted_version) [[unlikely]]
    return SaveAdoption(ctx, id, options, reply);
  TRY(SaveRequest request, SaveRequestOf(ctx, options));
  const SessionSpace& space = ctx.keys.sessions();
  std::optional<UpdateKeeper> keeper =
      options.seen_version ? KeeperOf(ctx, TokenOfId(space, id, ctx.now), options) : std::nullopt;
  if (keeper) keeper->Restrict(request);
  OtherShards others(ctx, options);
  if (options.user) others.ExpectLogin(id.ns, *options.user);
  const auto result = SaveSession(space, id, request, ctx.now, ctx.random, ctx.batch);
  if (!result) return tl::unexpected(others.Refusal(result.error()));
  const std::optional<SavedSession>& saved = *result;
  if (!saved) {
    HoldForReuse(ctx);
    return reply.Null();
  }
  TRY_VOID(BindAtFirstSession(ctx, args));
  if (saved->is_login) {
    TRY_VOID(others.AgreeToPut(id.ns, TokenOfId(space, id, ctx.now), saved->user));
    if (others.NeedsEvictions()) others.Evict(saved->key);
  }
  if (saved->has_ended)
    WaitUntilFinal(ctx, id.ns);
  else if (saved->is_login)
    ApplyAckPolicy(ctx, id.ns);
  reply.Array(2);
  reply.Bulk(id.text);
  return reply.Bulk(HandleText(saved->handle));
}

}  // namespace cloakroom
