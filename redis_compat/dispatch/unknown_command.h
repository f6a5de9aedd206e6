#pragma once

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "store/base/result.h"

namespace cloakroom {

/// The error for words that name no command: Redis's text, which repeats the beginning of the
/// words. Applications log such errors. So no other word is repeated if the name resembles a
/// command that takes passwords or tokens, as in "SESION.GET" or "AUHT".
[[nodiscard]] Error UnknownCommand(const Registry& registry, Args args);

}  // namespace cloakroom
