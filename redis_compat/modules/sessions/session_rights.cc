// Permission checks on tokens and quotas for clients with restricted accounts.

#include <utility>

#include "redis_compat/acl/accounts.h"
#include "redis_compat/dispatch/executor.h"
#include "redis_compat/modules/sessions/session_args.h"

namespace cloakroom {

bool CheckMayUse(const CommandContext& ctx, std::string_view ns) {
  const ClientState& client = ctx.client;
  if (client.auth.rights == nullptr || MayUseNamespace(*client.auth.rights, ctx.command, ns))
    return true;
  ctx.server.users.accounts().LogDenial(
      client, DenialReason::kNamespace, ns, client.auth.user,
      client.multi.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  return false;
}

void ConfineToken(const CommandContext& ctx, PresentedToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  const SessionSpace::Found found = space.Find(token.key, ctx.now);
  if (found.entry != nullptr && !CheckMayUse(ctx, space.NamespaceOf(found.view).name))
    token.ns = kNoNamespace;
  // Only the shard that holds the session knows its namespace, so report the token reuse to it once
  // for each namespace that the client may use.
  const AclUser& rights = *ctx.client.auth.rights;
  if (!found.elsewhere || MayUseNamespace(rights, ctx.command, kNoNamespace)) return;
  const std::string_view only_ns = std::exchange(token.ns, kNoNamespace);
  if (ctx.client.wait.has_call() || ctx.shard.following() || token.if_rotated != IfRotated::kReuse)
    return;
  space.namespaces().ForEach([&](const Namespace& ns) {
    if (found.reused_elsewhere && (only_ns.empty() || only_ns == ns.name) &&
        MayUseNamespace(rights, ctx.command, ns.name))
      space.RecordRemoteReuse(*found.elsewhere, ns.name);
  });
}

Result<void> CheckMayRun(const CommandContext& ctx, std::string_view name, std::string_view ns) {
  const ClientState& client = ctx.client;
  if (client.auth.rights == nullptr) return {};
  const Command* const command = ctx.executor.registry().FindOriginal(name);
  if (command != nullptr && MayUseNamespace(*client.auth.rights, *command, ns)) return {};
  ctx.server.users.accounts().LogDenial(
      client, DenialReason::kCommand, name, client.auth.user,
      client.multi.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  return Fail(Code::kVerbatim, "NOPERM this user has no permissions to run the '{}' command", name);
}

Result<void> CheckMayChangeQuota(const CommandContext& ctx) {
  if (ctx.client.auth.rights == nullptr) return {};
  constexpr std::string_view kArgs[] = {"config", "set", "maxmemory", "0"};
  const Args args(kArgs);
  const Command* const command = ctx.executor.registry().ResolveOriginal(args);
  Accounts& accounts = ctx.server.users.accounts();
  if (command != nullptr && !accounts.Check(*ctx.client.auth.rights, *command, args)) return {};
  accounts.LogDenial(ctx.client, DenialReason::kCommand, "config|set", ctx.client.auth.user,
                     ctx.client.multi.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  return Fail(Code::kVerbatim,
              "NOPERM this user has no permissions to change a quota, which needs permission to "
              "run the 'config|set' command");
}

}  // namespace cloakroom
