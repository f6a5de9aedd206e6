#pragma once

#include <string>
#include <string_view>

#include "redis_compat/command/client_state.h"
#include "store/base/time.h"

namespace cloakroom {

/// One line of CLIENT LIST, newline included.
[[nodiscard]] std::string ClientLine(const ClientState& client, TimeMs now);
/// Adapts a ClientLine to the reported Redis version. Some clients reject unknown fields.
[[nodiscard]] std::string ClientLineFor(std::string_view redis_version, std::string line);

}  // namespace cloakroom
