#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli copy-in ...`. `endpoint` is the target, and `words` begin with "copy-in".
///   returns  the exit code: 0 if everything has arrived, 1 if not, 2 if the arguments are wrong
int RunCopyInCommand(const Endpoint& endpoint, const std::vector<std::string>& words);

}  // namespace cloakroom
