#pragma once

#include <span>
#include <string_view>

#include "redis_compat/command/context.h"

namespace cloakroom {

/// Suspends the command while a cluster node fetches missing scripts from other nodes. Commands in
/// a transaction cannot wait, so EXEC first calls this for all of them.
[[nodiscard]] Result<void> AwaitScripts(CommandContext& ctx,
                                        std::span<const std::string_view> shas);

}  // namespace cloakroom
