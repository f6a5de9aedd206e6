#pragma once

#include <string>

#include "redis_compat/command/client_state.h"
#include "store/base/time.h"

namespace cloakroom {

/// One line of CLIENT LIST, newline included.
[[nodiscard]] std::string ClientLine(const ClientState& client, TimeMs now);

}  // namespace cloakroom
