#pragma once

namespace cloakroom {

/// Runs `cloakroom-cli ring simulate|draw ...`. argv[0] is the program, argv[1] is "ring".
///   returns  the exit code: 0, 1 if the command has failed, 2 if the arguments are wrong
int RunRingCommand(int argc, const char* const* argv);

}  // namespace cloakroom
