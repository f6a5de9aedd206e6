// What a client with limited rights may do with a token.

#include "redis_compat/acl/accounts.h"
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

}  // namespace cloakroom
