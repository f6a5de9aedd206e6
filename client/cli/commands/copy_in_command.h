#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli copy-in ...` with `endpoint` as the target. words[0] is "copy-in".
///   returns  the exit code: 0 if all data was copied, 1 if not, 2 for a usage error
int RunCopyInCommand(const Endpoint& endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
