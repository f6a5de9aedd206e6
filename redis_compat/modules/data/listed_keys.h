#pragma once

#include <string_view>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/context.h"

namespace cloakroom {

/// Whether the running command may show its client the name of `key`. A name can be a session's id,
/// so a user is shown only those that its patterns match.
[[nodiscard]] inline bool IsListed(const CommandContext& ctx, Args args, std::string_view key) {
  return ctx.client.auth.rights == nullptr ||
         MayListKey(*ctx.client.auth.rights, ctx.command, args, key);
}

}  // namespace cloakroom
