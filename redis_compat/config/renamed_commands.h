#pragma once

#include <string>
#include <string_view>

#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

/// Applies `rename-command name new_name`. An empty `new_name` removes the command. No text repeats
/// a new name, because that is a secret.
///   returns  what the operator should know about it; empty: nothing
///   errors   kInvalid      neither this server nor Redis has such a command, or `new_name` is
///   taken
///            kUnavailable  `name` is that of a subcommand
[[nodiscard]] Result<std::string> RenameCommand(std::string_view name, std::string_view new_name,
                                                Registry& registry);

}  // namespace cloakroom
