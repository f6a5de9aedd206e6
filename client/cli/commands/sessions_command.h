#pragma once

#include <string>
#include <vector>

#include "client/cli/connection/conversation.h"

namespace cloakroom {

/// Runs `cloakroom-cli sessions ...`. words[0] is "sessions".
///   returns  the exit code: 0, 1 if the server refused or is unreachable, 2 for a usage error
int RunSessionsCommand(Conversation& server, const std::vector<std::string>& args, bool json);

}  // namespace cloakroom
