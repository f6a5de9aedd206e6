#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Whether a command line is for RunClusterCommand. Others that begin with "cluster", such as
/// "cluster info", are commands for the server, and so are all in capitals.
[[nodiscard]] bool ManagesCluster(const std::vector<std::string>& words);

/// Runs `cloakroom-cli [OPTIONS] cluster ...`, which founds a cluster, shows and changes it.
///   endpoint  a node of the cluster
///   words     the command line from "cluster" on
///   returns   the exit code: 0, 1 if the command has failed, 2 if the arguments are wrong
int RunClusterCommand(Endpoint endpoint, const std::vector<std::string>& words);

}  // namespace cloakroom
