#pragma once

#include <string>
#include <vector>

#include "client/link.h"

namespace cloakroom {

/// Whether `args` name a `backup` subcommand of the tool, rather than the server's BACKUP.
[[nodiscard]] bool ManagesBackups(const std::vector<std::string>& args);
/// Runs `cloakroom-cli backup ...`, and returns the exit code. words[0] is "backup".
[[nodiscard]] int RunBackupCommand(const Endpoint& endpoint, const std::vector<std::string>& args);

}  // namespace cloakroom
