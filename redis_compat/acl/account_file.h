#pragma once

#include <span>
#include <string>
#include <string_view>

#include "redis_compat/acl/user.h"
#include "store/base/result.h"

namespace cloakroom {

/// `user NAME RULES`, as ACL LIST shows it and an aclfile has it.
[[nodiscard]] std::string UserLine(std::string_view name, const AclUser& user);

/// Reads the lines of an aclfile. Blanks and tabs separate words, and nothing is quoted. Empty
/// lines and those that begin with # are passed over.
///   errors  kInvalid  names each wrong line as `path:number`, and no password
[[nodiscard]] Result<AclUsers> ReadUserLines(std::span<const std::string_view> lines,
                                             std::string_view path, const RuleContext& context);

/// Adds the default user to the users of a file if it is missing there. `required` is option
/// requirepass. It also holds if the file says nopass, because tools write that line unasked.
void CompleteUsers(AclUsers& users, std::string_view required);

}  // namespace cloakroom
