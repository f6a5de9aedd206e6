#pragma once

#include <string_view>

#include "redis_compat/command/registry.h"
#include "redis_compat/command/reply.h"

namespace cloakroom {

/// The functions of COMMAND, which has several files.

/// Writes a row of COMMAND INFO: ten elements, the last of which holds the subcommands.
void WriteCommandInfo(const Command& command, Reply& reply);

/// Writes a value of COMMAND DOCS: summary, since, group, arguments, subcommands.
void WriteCommandDocs(const Command& command, Reply& reply);

/// The command or subcommand with a full name such as "client|id", in letters of any case, or
/// nullptr.
[[nodiscard]] const Command* FindByFullName(const Registry& registry, std::string_view name);

Result<void> CommandGetKeys(CommandContext& ctx, Args args, Reply& reply);
Result<void> CommandGetKeysAndFlags(CommandContext& ctx, Args args, Reply& reply);

}  // namespace cloakroom
