// SESSION.WHY, ENDED and EXPLAIN: the history of ended sessions.

#include <optional>
#include <string>
#include <vector>

#include "redis_compat/dispatch/services.h"
#include "redis_compat/modules/sessions/session_args.h"
#include "redis_compat/modules/sessions/session_database.h"
#include "redis_compat/modules/sessions/session_map.h"
#include "redis_compat/modules/sessions/session_modules.h"
#include "redis_compat/modules/sessions/session_waits.h"
#include "store/base/coding.h"
#include "store/op/revoker.h"
#include "store/sessions/ended_sessions.h"

namespace cloakroom {

void WriteEnded(const CommandContext& ctx, const EndedSession& record, Reply& reply) {
  std::vector<std::string_view> args;
  for (ByteReader meta(record.meta); meta.left() > 0;) {
    const std::string_view name = meta.Sized();
    const std::string_view value = meta.Sized();
    if (name != kReconnectMeta) args.insert(args.end(), {name, value});
  }
  SessionDevice device;
  if (args.size() >= 2 && args[0] == kDeviceMeta) {
    device = SessionDevice::Read(args[1]);
    args.erase(args.begin(), args.begin() + 2);
  }
  const Revoker revoker = Revoker::Read(record.by);
  reply.Map((revoker.detail.empty() ? 10 : 11) + DeviceEntries(device));
  reply.Pair("ns", record.ns);
  reply.Pair("user", record.user);
  WriteHandle(record.handle, reply);
  reply.Pair("reason", EndCauseName(record.cause));
  reply.Pair("by", revoker.account);
  reply.NamedInteger("created", ctx.ToWall(record.created));
  reply.NamedInteger("seen", ctx.ToWall(record.seen));
  reply.NamedInteger("ended", ctx.ToWall(record.ended));
  reply.Bulk("meta");
  reply.Map(args.size() / 2);
  for (const std::string_view arg : args) reply.Bulk(arg);
  WriteDevice(ctx, device, record.created, reply);
  if (!revoker.detail.empty()) reply.Pair("detail", revoker.detail);
  std::string_view agent;
  for (size_t i = 0; i + 1 < args.size(); i += 2)
    if (args[i] == kAgentMeta) agent = args[i + 1];
  reply.Pair("name", ctx.services.device_names().Of(agent));
}

namespace {

/// The newest history record of `token` that the client may see. With NS, `token` may also be an
/// id from SESSION.SAVE that is stored under a key of the namespace's own.
std::optional<std::string> FindEnded(const CommandContext& ctx, std::string_view token,
                                     const opt::Ns& option) {
  std::vector<SessionKey> keys = {KeyOfToken(token)};
  if (option.ns) keys.push_back(ScopedKey(keys[0], *option.ns));
  for (const SessionKey& key : keys) {
    for (std::string& bytes : EndedOfToken(ctx.keys.sessions(), key, ctx.now)) {
      const std::string_view ns = ViewEnded(bytes).ns;
      if (ns == option.ns.value_or(ns) && CheckMayUse(ctx, ns)) return std::move(bytes);
    }
  }
  return std::nullopt;
}

}  // namespace

/// SESSION.WHY token [NS ns] -> nil, or a map that describes the session and says why, when and by
/// whom it was ended.
Result<void> SessionWhy(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionWhy::Parse(args));
  const SessionSpace& space = ctx.keys.sessions();
  PresentedToken token(args[1]);
  token.ns = options.ns.value_or("");
  TRY_VOID(CheckDatabase(ctx, token));
  const SessionSpace::Found found =
      space.Find((options.ns ? TokenOfId(space, token, ctx.now) : token).key, ctx.now);
  if (found.state == SessionSpace::TokenState::kLive && !found.view.anonymous())
    return reply.Null();
  const std::optional<std::string> record = FindEnded(ctx, args[1], options);
  if (!record) return reply.Null();
  TRY_VOID(CheckDatabase(ctx, ViewEnded(*record).ns));
  WriteEnded(ctx, ViewEnded(*record), reply);
  return {};
}

/// SESSION.EXPLAIN token text [NS ns] -> whether the record of the token's logout has got `text` as
/// its detail. A store learns only after a framework has destroyed an id that this was a renewal.
Result<void> SessionExplain(CommandContext& ctx, Args args, Reply& reply) {
  TRY(const auto& options, opt::SessionExplain::Parse(args));
  TRY_VOID(CheckDetail("text", args[2]));
  const std::optional<std::string> bytes = FindEnded(ctx, args[1], options);
  TRY_VOID(CheckDatabase(ctx, bytes ? ViewEnded(*bytes).ns : options.ns.value_or("")));
  if (!bytes || args[2].empty() || ctx.shard.evictor().IsStuck()) return reply.Integer(0);
  EndedSession record = ViewEnded(*bytes);
  if (record.cause != EndCause::kLogout || !record.by.empty()) return reply.Integer(0);
  const std::string by = Revoker{.account = {}, .detail = args[2]}.Encode();
  record.by = by;
  Add(ctx.batch, record);
  ctx.services.audit().RecordChange(
      {.event = AuditEvent::kExplain, .ns = record.ns, .user = record.user, .detail = args[2]},
      record.handle);
  return reply.Integer(1);
}

/// SESSION.ENDED ns user -> the user's ended sessions, newest first, in the format of SESSION.WHY.
/// With WITHCUT, returns a map with `max`, `cut` and `sessions`. MergeEnded() describes each
/// shard's reply when several are queried.
Result<void> SessionEnded(CommandContext& ctx, Args args, Reply& reply) {
  TRY_VOID(CheckNamespace(args[1]));
  TRY_VOID(CheckUser(args[2]));
  TRY(const auto& options, opt::SessionEnded::Parse(args));
  TRY_VOID(AwaitCurrentTopology(ctx, args[1]));
  std::vector<std::string> records = EndedOfUser(ctx.keys.sessions(), args[1], args[2], ctx.now);
  const bool has_gap = !records.empty() && ViewEnded(records.back()).is_gap();
  if (has_gap) records.pop_back();
  const bool is_cut = has_gap || ctx.keys.sessions().history().HasLoss(args[1], ctx.now);
  const auto max = static_cast<int64_t>(ctx.keys.sessions().HistoryMaxOf(args[1]));
  if (options.with_cut) {
    reply.Map(3);
    reply.NamedInteger("max", max);
    reply.NamedInteger("cut", is_cut ? 1 : 0);
    reply.Bulk("sessions");
  }
  const bool begins_with_max = !options.with_cut && ctx.client.route.is_gathered &&
                               !ctx.client.multi.in_exec && max != kHistoryMaxDefault;
  reply.Array(records.size() + (begins_with_max ? 1 : 0));
  if (begins_with_max) reply.Integer(max);
  for (const std::string& record : records) WriteEnded(ctx, ViewEnded(record), reply);
  return {};
}

}  // namespace cloakroom
