#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Whether `text` is well-formed UTF-8.
[[nodiscard]] bool IsUtf8(std::string_view text);

/// Appends `text` so that it stays one line, and cannot command a terminal. Control characters,
/// line separators and bytes that are no UTF-8 become \xHH.
void AppendPrintable(std::string& out, std::string_view text);

}  // namespace cloakroom
