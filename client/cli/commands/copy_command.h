#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli [OPTIONS] copy-out ...`, which has the server at `endpoint` copy its state
/// into a Redis.
///   words    the command line from "copy-out" on
///   returns  the exit code: 0, 1 if the server refused, 2 if the arguments are wrong
int RunCopyCommand(const Endpoint& endpoint, const std::vector<std::string>& words);

}  // namespace cloakroom
