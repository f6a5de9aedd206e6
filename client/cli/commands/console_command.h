#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli console ...`, and returns the exit code. words[0] is "console".
[[nodiscard]] int RunConsoleCommand(const Endpoint& endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
