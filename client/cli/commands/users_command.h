#pragma once

#include <string>
#include <vector>
#include "client/cli/shell/conversation.h"

namespace cloakroom {

/// Runs `cloakroom-cli users ...`. words[0] is "users".
///   returns  the exit code: 0, 1 if the command has failed, 2 if an argument is wrong
int RunUsersCommand(Conversation& server, const std::vector<std::string>& words, bool json);

}  // namespace cloakroom
