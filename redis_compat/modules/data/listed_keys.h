#pragma once

#include <string_view>

#include "redis_compat/acl/permission.h"
#include "redis_compat/command/context.h"

namespace cloakroom {

/// Whether the current command may reveal the name `key`. A name can contain a session id, so an
/// account sees only names that match its key patterns.
[[nodiscard]] inline bool IsListed(const CommandContext& ctx, Args args, std::string_view key) {
  return ctx.client.auth.rights == nullptr ||
         MayListKey(*ctx.client.auth.rights, ctx.command, args, key);
}

}  // namespace cloakroom
