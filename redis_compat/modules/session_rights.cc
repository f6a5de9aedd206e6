// What a client with limited rights may do with tokens and quotas.

#include "redis_compat/acl/accounts.h"
#include "redis_compat/command/dispatcher.h"
#include "redis_compat/modules/session_args.h"

namespace cloakroom {

void ConfineToken(const CommandContext& ctx, ShownToken& token) {
  const SessionSpace& space = ctx.keys.sessions();
  const SessionSpace::Found found = space.Find(token.key, ctx.now);
  if (found.entry == nullptr) return;
  const std::string_view ns = space.NamespaceOf(found.view).name;
  if (MayUseNamespace(*ctx.client.rights, ctx.command, ns)) return;
  ctx.server.accounts().LogDenial(ctx.client, DenialReason::kNamespace, ns, ctx.client.user,
                                  ctx.client.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  // Any other name than the session's own hides it.
  token.ns = ns == kDefaultNamespace ? "another" : kDefaultNamespace;
}

Result<void> CheckMayChangeQuota(const CommandContext& ctx) {
  if (ctx.client.rights == nullptr) return {};
  constexpr std::string_view kWords[] = {"config", "set", "maxmemory", "0"};
  const Args args(kWords);
  const Command* const command = ctx.dispatcher.registry().ResolveOriginal(args);
  Accounts& accounts = ctx.server.accounts();
  if (command != nullptr && !accounts.Check(*ctx.client.rights, *command, args)) return {};
  accounts.LogDenial(ctx.client, DenialReason::kCommand, "config|set", ctx.client.user,
                     ctx.client.in_exec ? CheckedAt::kExec : CheckedAt::kArrival);
  return Fail(Code::kVerbatim,
              "NOPERM this user has no permissions to change a quota, which needs the right to "
              "run the 'config|set' command");
}

}  // namespace cloakroom
