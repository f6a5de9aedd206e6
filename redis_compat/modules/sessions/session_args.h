#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/context.h"
#include "redis_compat/command/reply.h"
#include "redis_compat/modules/sessions/session_options.h"
#include "store/base/result.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/updated_fields.h"

namespace cloakroom {

/// Whether the client may run the command on sessions of `ns`. A denial is added to the ACL log.
[[nodiscard]] bool CheckMayUse(const CommandContext& ctx, std::string_view ns);
/// Makes `token` behave as unknown if the client may not use its session's namespace.
///   precondition  the client's `rights` are set
void ConfineToken(const CommandContext& ctx, PresentedToken& token);

/// The time that AUTHAT or AUTHAGE gives. An age counts from when the request was read.
[[nodiscard]] std::optional<AuthTime> AuthTimeOf(const CommandContext& ctx,
                                                 const opt::OfAuthTime& options);

/// The changes and the precondition that the options of SET or ROTATE specify.
[[nodiscard]] SetSessionRequest ChangesOf(const opt::OfChange& options);

/// What applies the option SEEN to a write, if the token's session has changed since that version.
[[nodiscard]] std::optional<UpdateKeeper> KeeperOf(const CommandContext& ctx,
                                                   const PresentedToken& token,
                                                   const opt::Seen& option);

/// Checks that the client may also run the command `name` on sessions of `ns`.
[[nodiscard]] Result<void> CheckMayRun(const CommandContext& ctx, std::string_view name,
                                       std::string_view ns);
/// Checks that the client may run CONFIG SET. An application must not raise its own quota.
[[nodiscard]] Result<void> CheckMayChangeQuota(const CommandContext& ctx);

/// Returns args[i] as a token, applying the options NS, NOREUSE and FOLLOW. Reuses the session key
/// if the event loop has already computed it.
[[nodiscard]] inline PresentedToken TokenAt(const CommandContext& ctx, Args args, size_t i,
                                            const opt::OfToken& options = {}) {
  const std::string_view arg = args[i];
  const bool known = ctx.first_token != nullptr && arg.data() == ctx.first_key.bytes.data();
  PresentedToken token = known ? PresentedToken(arg, *ctx.first_token) : PresentedToken(arg);
  if (options.ns) token.ns = *options.ns;
  if (options.no_reuse) token.if_rotated = IfRotated::kRefuse;
  if (options.follow) token.if_rotated = IfRotated::kFollow;
  if (ctx.client.auth.rights != nullptr) [[unlikely]]
    ConfineToken(ctx, token);
  return token;
}

/// Like TokenAt(), but if NS is given, args[i] may also be a session id from SESSION.SAVE.
[[nodiscard]] PresentedToken TokenOrIdAt(const CommandContext& ctx, Args args, size_t i,
                                         const opt::OfToken& options);

/// The index after SESSION.DESTROY's last token. All arguments are tokens except a trailing `NS
/// name` and a FOLLOW before it. Tokens are longer than these keywords.
template <typename Arg>
[[nodiscard]] size_t DestroyedEnd(std::span<Arg> args) {
  constexpr size_t kArgsMin = 4;  // with at least one token
  const bool has_ns = args.size() >= kArgsMin && EqualsIgnoreCase(args[args.size() - 2], "NS");
  const size_t end = args.size() - (has_ns ? 2 : 0);
  return end > 2 && EqualsIgnoreCase(args[end - 1], "FOLLOW") ? end - 1 : end;
}

/// Checks the length of a client-generated token. `name` is the argument to mention in the error.
[[nodiscard]] Result<void> CheckOwnToken(std::string_view name, std::string_view token);

/// Parses a handle. `name` is the option to mention in the error.
[[nodiscard]] Result<SessionHandle> HandleOf(std::string_view text, std::string_view name);

/// Checks the length of the reason for a session's end. `name` is the argument to mention.
[[nodiscard]] Result<void> CheckDetail(std::string_view name, std::string_view detail);
/// The encoded Revoker for the client's account and the option REASON.
[[nodiscard]] Result<std::string> RevokerOf(const CommandContext& ctx, const opt::Detail& option);

/// Checks that a revocation may create the namespace `ns`. Namespaces are never freed, so a shard
/// that is out of memory accepts only a limited number.
[[nodiscard]] Result<void> CheckCapacityToRevoke(const CommandContext& ctx, std::string_view ns);

/// Fails with `error`. If the command has ended the session of a reused token, it instead writes
/// the error as a reply and succeeds, so that the batch is committed.
[[nodiscard]] Result<void> Refuse(CommandContext& ctx, const Error& error, Reply& reply);

/// Whether a read of `token` may log its side effects. On a full disk, it may only if they are a
/// revocation for the token's reuse.
[[nodiscard]] bool MayWriteForRead(const CommandContext& ctx, const PresentedToken& token);

/// Holds the reply as the policy's `ack` setting requires. The overloads use the policy of `ns` or
/// of the token's session. Call this before the command's batch ends that session.
void ApplyAckPolicy(CommandContext& ctx, const SessionPolicy& policy);
void ApplyAckPolicy(CommandContext& ctx, std::string_view ns);
void ApplyAckPolicy(CommandContext& ctx, const PresentedToken& token);

/// Like ApplyAckPolicy, for a command that ends a login or must be as final. Its reply also waits
/// for the in-sync replicas, and for fsync unless `ack` names a lower level. Call it even if the
/// command has no effect, because it may repeat one whose reply was lost.
void WaitUntilFinal(CommandContext& ctx, std::string_view ns);
void WaitUntilFinal(CommandContext& ctx, const PresentedToken& token);

}  // namespace cloakroom
