#pragma once

#include <string>
#include <vector>
#include "client/cli/connection/conversation.h"

namespace cloakroom {

/// Runs `cloakroom-cli users ...`. words[0] is "users".
///   returns  the exit code: 0 on success, 1 on failure, 2 for a usage error
int RunUsersCommand(Conversation& server, const std::vector<std::string>& args, bool json);

}  // namespace cloakroom
