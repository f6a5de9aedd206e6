#pragma once

#include <span>

#include "redis_compat/command/registry.h"

namespace cloakroom {

/// Rows and handlers of the server family that have files of their own.
[[nodiscard]] std::span<const CommandSpec> ConfigSubcommands();
[[nodiscard]] std::span<const CommandSpec> SlowLogSubcommands();

/// INFO [section ...]
Result<void> Info(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
