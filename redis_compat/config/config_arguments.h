#pragma once

#include <span>
#include <string>

#include "store/base/result.h"

namespace cloakroom {

/// Converts command line options to config text: ["--port", "7000", "--bind", "a", "b"] becomes
/// "port \"7000\"\nbind \"a\" \"b\"\n".
///   errors  kInvalid  a word stands before the first option
[[nodiscard]] Result<std::string> ArgumentsToConfigText(std::span<const std::string> arguments);

/// Overwrites the values of secret options in the arguments of the process with '*', because every
/// user of the machine can read them.
void HideSecretArguments(std::span<char* const> arguments);

}  // namespace cloakroom
