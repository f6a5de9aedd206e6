#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Redaction of text that may contain secrets, for log lines and error messages.

/// Truncates a key from another server or a dump file to its first third, at most 12 bytes, plus
/// "...". At least one byte is always cut, because a whole key may be a session token. Bytes
/// outside printable ASCII become '?'.
///   "sess:0f1e2d3c4b5a69788796a5b4c3d2e1f0" -> "sess:0f1e2d3..."
[[nodiscard]] std::string RedactedKey(std::string_view key);

/// Strips the echoed command arguments, which may include a password, from a Redis error reply.
[[nodiscard]] std::string_view RedactedReply(std::string_view answer);

}  // namespace cloakroom
