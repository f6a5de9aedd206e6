#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// Parses a secret file, with one secret per line. The node uses the first for outgoing
/// connections and also accepts the second, so secrets can be rotated one node at a time.
/// Accepts CRLF line endings and a missing final newline.
///   errors  kInvalid  the message describes the problem without revealing a secret
[[nodiscard]] Result<std::vector<std::string>> ParseClusterSecrets(std::string_view text);

/// Reads the secret file at `path`. An empty path yields no secrets.
///   errors  kInvalid  the file is unreadable, malformed, or readable by other users
[[nodiscard]] Result<std::vector<std::string>> ReadClusterSecrets(const std::string& path);

}  // namespace cloakroom
