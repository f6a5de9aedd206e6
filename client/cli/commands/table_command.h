#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli table ...`, and returns the exit code. words[0] is "table".
[[nodiscard]] int RunTableCommand(const Endpoint& endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
