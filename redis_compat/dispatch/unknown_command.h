#pragma once

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

/// Redis's error for an unknown command, which quotes the first arguments. Applications log such
/// errors, so the arguments are omitted if the name resembles a command that takes passwords or
/// tokens, as "SESION.GET" and "AUHT" do.
[[nodiscard]] Error UnknownCommand(const Registry& registry, Args args);

/// The error for an unknown command or subcommand that a script calls. It quotes only the name.
[[nodiscard]] Error UnknownCommandInScript(const Registry& registry, Args args);

}  // namespace cloakroom
