#include "redis_compat/modules/sessions/session_args.h"

#include <algorithm>

#include "redis_compat/command/login_age.h"
#include "redis_compat/command/server_control.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_shards.h"
#include "store/op/revoker.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

SetSessionRequest ChangesOf(const opt::OfChange& options) {
  return {.if_version = options.if_version,
          .since = options.since_version,
          .unchanged = ListOf(options.unchanged),
          .deleted = ListOf(options.deleted),
          .meta = ListOf(options.meta),
          .fields = ListOf(options.fields),
          .idle_ms = options.idle_ms,
          .abs_ms = options.abs_ms,
          .logout = options.logout};
}

std::optional<AuthTime> AuthTimeOf(const CommandContext& ctx, const opt::OfAuthTime& options) {
  if (options.auth_age_ms)
    return AuthTime::OfAge(
        *options.auth_age_ms + WaitedMs(ctx.client.received_ms, ctx.shard.steady()), ctx.now);
  if (!options.auth_at) return std::nullopt;
  return AuthTime::OfWall(*options.auth_at, ctx.wall_offset_ms, ctx.shard.largest_wall_offset_ms());
}

PresentedToken TokenOrIdAt(const CommandContext& ctx, Args args, size_t i,
                           const opt::OfToken& options) {
  const PresentedToken token = TokenAt(ctx, args, i, options);
  if (!options.ns) return token;
  PresentedToken id = token;
  id.ns = *options.ns;
  id = TokenOfId(ctx.keys.sessions(), id, ctx.now);
  if (id.key == token.key) return token;
  if (ctx.client.auth.rights != nullptr) ConfineToken(ctx, id);
  return id;
}

Result<void> CheckDetail(std::string_view name, std::string_view detail) {
  if (detail.size() <= Revoker::kDetailBytesMax) return {};
  return Fail(Code::kOutOfRange, "{} has {} bytes, must be at most {}", name, detail.size(),
              Revoker::kDetailBytesMax);
}

Result<std::string> RevokerOf(const CommandContext& ctx, const opt::Detail& option) {
  const Revoker revoker{ctx.client.auth.user, option.detail.value_or("")};
  TRY_VOID(CheckDetail("REASON", revoker.detail));
  return revoker.Encode();
}

Result<void> CheckOwnToken(std::string_view name, std::string_view token) {
  constexpr size_t kTokenBytesMax = 1024;
  if (token.size() >= kForeignTokenCharsMin && token.size() <= kTokenBytesMax) return {};
  return Fail(Code::kOutOfRange, "{} has {} characters, must be {} to {}", name, token.size(),
              kForeignTokenCharsMin, kTokenBytesMax);
}

std::optional<UpdateKeeper> KeeperOf(const CommandContext& ctx, const PresentedToken& token,
                                     const opt::Seen& option) {
  if (!option.seen_version) return std::nullopt;
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  const bool is_usable =
      found.state == SessionSpace::TokenState::kLive ||
      (found.state == SessionSpace::TokenState::kRotated && Follows(space, token, found, ctx.now));
  if (!is_usable || found.view.version <= *option.seen_version) return std::nullopt;
  return UpdateKeeper(space, found.view, *option.seen_version);
}

Result<SessionHandle> HandleOf(std::string_view text, std::string_view name) {
  if (const std::optional<SessionHandle> handle = ParseHandle(text)) return *handle;
  return Fail(Code::kInvalid, "{} needs a handle, which has {} characters", name, kHandleChars);
}

Result<void> Refuse(CommandContext& ctx, const Error& error, Reply& reply) {
  if (error.code == Code::kNoSession && (HoldForReuse(ctx) || !ctx.batch.empty()))
    return reply.Error(error);
  return tl::unexpected<Error>(error);
}

bool MayWriteForRead(const CommandContext& ctx, const PresentedToken& token) {
  if (ctx.executor.gate().MayWrite()) [[likely]]
    return true;
  if (token.if_rotated != IfRotated::kReuse || !ctx.executor.gate().MayWrite(LogUse::kLogout))
    return false;
  const SessionSpace& space = ctx.keys.sessions();
  const FoundSession found = FindSession(space, token.key, ctx.now, token.ns);
  return found.reused_elsewhere ||
         (found.state == SessionSpace::TokenState::kRotated &&
          space.PolicyOf(&space.NamespaceOf(found.view)).on_reuse == OnReuse::kRevoke);
}

void ApplyAckPolicy(CommandContext& ctx, const SessionPolicy& policy) {
  if (policy.ack == PolicyAck::kServer) [[likely]]
    return;
  if (policy.ack == PolicyAck::kReplicas) {
    if (ctx.awaited == nullptr || ctx.awaited->ack_replicas < policy.ack_replicas)
      ctx.awaited = &policy;
    return;
  }
  const Shard& shard = ctx.shard;
  // Without a log, the ack policy cannot apply. The server warns about this at startup.
  if (!shard.durability().has_journal()) return;
  const auto level = static_cast<AckLevel>(static_cast<uint8_t>(policy.ack) - 1);
  ctx.ack = std::max(ctx.ack.value_or(level), level);
}

void ApplyAckPolicy(CommandContext& ctx, std::string_view ns) {
  const SessionSpace& space = ctx.keys.sessions();
  ApplyAckPolicy(ctx, space.PolicyOf(space.FindNamespace(ns)));
}

void ApplyAckPolicy(CommandContext& ctx, const PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  if (!space.namespaces().has_acks()) [[likely]]
    return;
  const SessionSpace::Found found = space.Find(token.key, ctx.now);
  if (found.entry != nullptr) ApplyAckPolicy(ctx, space.PolicyOf(&space.NamespaceOf(found.view)));
  // The namespace of an ended session is unknown, so use the strictest ack policy. Replicas may not
  // have seen the session end, if an earlier wait for them has failed.
  else if (found.state == SessionSpace::TokenState::kEnded)
    ApplyAckPolicy(ctx, space.namespaces().MostReplicas());
}

namespace {

void WaitForLogoutLevel(CommandContext& ctx, AckLevel level) {
  ctx.ends_login = true;
  if (!ctx.shard.durability().has_journal()) return;
  if (level == AckLevel::kSafe) ctx.ack = AckLevel::kDisk;
  ctx.executor.acks().SyncInBackground();
}

/// The highest level among the namespaces that can have had the session of `token`.
AckLevel LogoutLevelOf(const SessionSpace& space, const PresentedToken& token, TimeMs now) {
  if (!space.namespaces().has_acks()) [[likely]]
    return LogoutLevel(space.PolicyOf(nullptr));
  if (const SessionSpace::Found found = space.Find(token.key, now); found.entry != nullptr)
    return LogoutLevel(space.PolicyOf(&space.NamespaceOf(found.view)));
  AckLevel level = AckLevel::kReplicas;
  space.namespaces().ForEachByName([&](const Namespace& ns) {
    if (ns.name != kDefaultNamespace) level = LogoutLevel(space.PolicyOf(&ns));
    return level != AckLevel::kSafe;
  });
  return level;
}

}  // namespace

void WaitUntilFinal(CommandContext& ctx, std::string_view ns) {
  const SessionSpace& space = ctx.keys.sessions();
  const SessionPolicy& policy = space.PolicyOf(space.FindNamespace(ns));
  ApplyAckPolicy(ctx, policy);
  WaitForLogoutLevel(ctx, LogoutLevel(policy));
}

void WaitUntilFinal(CommandContext& ctx, const PresentedToken& token) {
  ApplyAckPolicy(ctx, token);
  WaitForLogoutLevel(ctx, LogoutLevelOf(ctx.keys.sessions(), token, ctx.now));
}

}  // namespace cloakroom
