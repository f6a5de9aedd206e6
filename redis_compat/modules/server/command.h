#pragma once

#include <string_view>

#include "redis_compat/command/registry.h"
#include "redis_compat/command/reply.h"

namespace cloakroom {

/// Writes an entry of COMMAND INFO: ten elements, the last of which holds the subcommands.
void WriteCommandInfo(const Command& command, Reply& reply);

/// Writes an entry of COMMAND DOCS: summary, since, group, arguments, subcommands.
void WriteCommandDocs(const Command& command, Reply& reply);

/// Finds a command or subcommand by its case-insensitive full name ("client|id"), or nullptr.
[[nodiscard]] const Command* FindByFullName(const Registry& registry, std::string_view name);

Result<void> CommandGetKeys(CommandContext& ctx, Args args, Reply& reply);
Result<void> CommandGetKeysAndFlags(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
