#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cloakroom {

/// The length of the UTF-8 character with which `text` begins. 0: it is missing or malformed.
[[nodiscard]] size_t CharacterBytes(std::string_view text);

/// Whether `text` is well-formed UTF-8.
[[nodiscard]] bool IsUtf8(std::string_view text);

/// Appends `text` so that it stays one line, and cannot command a terminal. Control characters,
/// bidirectional controls, line separators and bytes that are no UTF-8 become \xHH.
void AppendPrintable(std::string& out, std::string_view text);

}  // namespace cloakroom
