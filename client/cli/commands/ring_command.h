#pragma once

namespace cloakroom {

/// Runs `cloakroom-cli ring simulate|draw ...`. argv[0] is the program, argv[1] is "ring".
///   returns  the exit code: 0 on success, 1 on failure, 2 for a usage error
int RunRingCommand(int argc, const char* const* argv);

}  // namespace cloakroom
