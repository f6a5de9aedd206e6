#pragma once

#include <string_view>

namespace cloakroom {

/// Distinguishes a damaged append-only file from a torn one. `bytes` belong to a command that
/// claims to extend past the end of the file. Returns true if they end in other commands, of which
/// the last may be torn or followed by zeros. That means that a length is damaged, as in
///
///   *3\r\n$3\r\nSET\r\n$1\r\nk\r\n$900\r\nv\r\n*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n
///
/// A command that is followed by other text is part of a value.
[[nodiscard]] bool EndsInCommands(std::string_view bytes);

}  // namespace cloakroom
