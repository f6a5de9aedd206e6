#pragma once

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli -p ADMIN-PORT ready`, which asks a server over HTTP whether it serves
/// clients, and prints its answer. It needs no password.
///   returns  the exit code: 0 if it does, 1 if not
int RunReadyCommand(const Endpoint& endpoint);

}  // namespace cloakroom
