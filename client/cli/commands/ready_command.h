#pragma once

#include <string_view>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli -p ADMIN-PORT ready` or `alive`, which ask a server over HTTP, and print its
/// answer. They need no password.
///   word     "ready": whether it serves clients; "alive": whether its process works
///   returns  the exit code: 0 if it does, 1 if not
int RunReadyCommand(const Endpoint& endpoint, std::string_view word = "ready");

}  // namespace cloakroom
