#pragma once

#include <span>
#include <string_view>

#include "redis_compat/command/context.h"

namespace cloakroom {

/// Prepares a command that needs the scripts with these hashes. A node of a cluster asks the others
/// for those that it lacks. Within a transaction nothing can wait, so EXEC calls this for all.
[[nodiscard]] Result<void> AwaitScripts(CommandContext& ctx,
                                        std::span<const std::string_view> shas);

}  // namespace cloakroom
