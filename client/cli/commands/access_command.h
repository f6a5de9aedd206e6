#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// `cloakroom-cli access`. `args` begin with that name. Returns the exit code.
[[nodiscard]] int RunAccessCommand(Endpoint endpoint, const std::vector<std::string>& args,
                                   bool json);

}  // namespace cloakroom
