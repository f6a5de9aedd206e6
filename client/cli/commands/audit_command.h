#pragma once

#include <string>
#include <vector>

namespace cloakroom {

/// Runs `cloakroom-cli audit ...`, which needs no server. args[0] is "audit".
///   returns  the exit code: 0, 1 if a file cannot be read, 2 for a usage error
int RunAuditCommand(const std::vector<std::string>& args, bool json);

}  // namespace cloakroom
