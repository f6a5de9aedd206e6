#pragma once

#include <span>
#include <string>

#include "store/base/result.h"

namespace cloakroom {

/// Converts command line options to config text: ["--port", "7000", "--bind", "a", "b"] becomes
/// "port \"7000\"\nbind \"a\" \"b\"\n".
///   errors  kInvalid  an argument precedes the first option
[[nodiscard]] Result<std::string> ArgumentsToConfigText(std::span<const std::string> arguments);

/// Overwrites the values of secret options in the process's argv with '*', because every user
/// on the machine can read argv.
void HideSecretArguments(std::span<char* const> arguments);

}  // namespace cloakroom
