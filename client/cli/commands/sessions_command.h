#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/conversation.h"

namespace cloakroom {

/// Runs `cloakroom-cli sessions ...`. words[0] is "sessions".
///   returns  the exit code: 0, 1 if the server has refused or is away, 2 if an argument is wrong
int RunSessionsCommand(Conversation& server, const std::vector<std::string>& words, bool json);

}  // namespace cloakroom
