#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// What log lines and errors may show of texts that can contain secrets.

/// The beginning of a key of another server or a dump file: its first third, at most 12 bytes, then
/// "...". The rest is never empty. If sessions are plain keys, a whole name is a login, and such a
/// beginning is not. Bytes that are not printable ASCII become '?'.
///   "sess:0f1e2d3c4b5a69788796a5b4c3d2e1f0" -> "sess:0f1e2d3..."
[[nodiscard]] std::string ShownKey(std::string_view key);

/// The answer of a Redis server, without the words of our command that it repeats. One of them
/// could be a password.
[[nodiscard]] std::string_view ShownAnswer(std::string_view answer);

}  // namespace cloakroom
