#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Whether `args` name a `cluster` subcommand of the tool. Other subcommands, such as "cluster
/// info", and all upper-case commands go to the server.
[[nodiscard]] bool ManagesCluster(const std::vector<std::string>& args);

/// Runs `cloakroom-cli cluster ...` against the node at `endpoint`. words[0] is "cluster".
///   returns  the exit code: 0 on success, 1 on failure, 2 for a usage error
int RunClusterCommand(Endpoint endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
