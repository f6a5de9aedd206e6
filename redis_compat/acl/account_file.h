#pragma once

#include <span>
#include <string>
#include <string_view>

#include "redis_compat/acl/user.h"
#include "store/base/result.h"

namespace cloakroom {

/// Formats `user NAME RULES`, as used by ACL LIST and the aclfile.
[[nodiscard]] std::string UserLine(std::string_view name, const AclUser& user);

/// Parses the lines of an aclfile. Spaces and tabs separate arguments, and there is no quoting.
/// Skips empty lines and lines that start with #.
///   errors  kInvalid  lists each invalid line as `path:number`, without passwords
[[nodiscard]] Result<AclUsers> ReadUserLines(std::span<const std::string_view> lines,
                                             std::string_view path, const RuleContext& context);

/// Adds the default account if `users` lacks it, and gives it `required` (requirepass) unless
/// it has a password. This overrides `nopass`, because tools write that rule automatically.
void CompleteUsers(AclUsers& users, std::string_view required);

}  // namespace cloakroom
