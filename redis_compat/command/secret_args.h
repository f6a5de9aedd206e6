#pragma once

#include <cstddef>
#include <string_view>

namespace cloakroom {

/// Replaces a secret in SLOWLOG, MONITOR and errors.
inline constexpr std::string_view kRedacted = "(redacted)";

/// An argument of at least this many bytes may be a session token.
inline constexpr size_t kTokenBytesMin = 22;

/// Whether `arg` may be a misspelling of `name`, or begin with one, ignoring case. A misspelling
/// has one letter that is wrong, missing, added or swapped with the next, or two if `name` has
/// more than 5 letters. An abbreviation to 3 or more letters also counts.
///   "AUHT" and "auths" resemble "auth"; "sesion.get" and "SESS.GET" resemble "session"
[[nodiscard]] bool Resembles(std::string_view arg, std::string_view name);

/// Whether the option has a secret value. Also true for misspellings such as "RequirePas".
[[nodiscard]] bool IsSecretOption(std::string_view name);

}  // namespace cloakroom
