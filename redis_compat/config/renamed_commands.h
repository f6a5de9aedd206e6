#pragma once

#include <string>
#include <string_view>

#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

/// Applies `rename-command name new_name`. An empty `new_name` removes the command. New names
/// are secret, so messages never include them.
///   returns  a notice for the operator, or an empty string
///   errors   kInvalid      `name` is unknown to this server and Redis, or `new_name` is taken
///            kUnavailable  `name` is a subcommand
[[nodiscard]] Result<std::string> RenameCommand(std::string_view name, std::string_view new_name,
                                                Registry& registry);

}  // namespace cloakroom
