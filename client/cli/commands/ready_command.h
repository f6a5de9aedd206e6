#pragma once

#include <string_view>

#include "client/link.h"

namespace cloakroom {

/// Runs `cloakroom-cli -p ADMIN-PORT ready` or `alive`: probes the server over HTTP, which
/// needs no password, and prints the response.
///   label    "ready" checks that the server serves clients, "alive" that its process responds
///   returns  the exit code: 0 if the check passed, or else 1
int RunReadyCommand(const Endpoint& endpoint, std::string_view label = "ready");

}  // namespace cloakroom
