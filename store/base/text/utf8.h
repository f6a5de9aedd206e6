#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cloakroom {

/// The length of the first UTF-8 character of `text`, or 0 if it is missing or malformed.
[[nodiscard]] size_t CharacterBytes(std::string_view text);

[[nodiscard]] bool IsUtf8(std::string_view text);

/// Appends `text` as a single line that is safe for terminals. Control characters, bidirectional
/// controls, line separators and invalid UTF-8 are escaped as \xHH.
void AppendPrintable(std::string& out, std::string_view text);

}  // namespace cloakroom
