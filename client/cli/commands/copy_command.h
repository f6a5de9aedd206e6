#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli copy-out ...`, which makes the server at `endpoint` copy its data to
/// Redis. words[0] is "copy-out".
///   returns  the exit code: 0 on success, 1 if the server refused, 2 for a usage error
int RunCopyCommand(const Endpoint& endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
