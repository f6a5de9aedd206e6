#pragma once

#include <string_view>

namespace cloakroom {

/// Distinguishes a damaged append-only file from a torn one. `bytes` start with a command that
/// claims to extend past the end of the file. Returns true if they contain another command, which
/// means that a length is damaged, as in
///
///   *3\r\n$3\r\nSET\r\n$1\r\nk\r\n$900\r\nv\r\n*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n
[[nodiscard]] bool HoldsCommand(std::string_view bytes);

}  // namespace cloakroom
