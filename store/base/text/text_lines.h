#pragma once

#include <string_view>

namespace cloakroom {

// Line parsing for hand-edited text files.

inline constexpr std::string_view kBlanks = " \t\r\n\v\f";
inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

/// Removes the first line from `text` and returns it without its terminator (LF, CR LF or CR).
[[nodiscard]] std::string_view NextLine(std::string_view& text);

/// Strips surrounding whitespace and a byte order mark. Any line may have such a mark, because
/// files get concatenated.
[[nodiscard]] std::string_view Trimmed(std::string_view line);

/// Returns why the untrimmed `line` cannot be part of a UTF-8 file, or an empty string if it can.
[[nodiscard]] std::string_view EncodingFault(std::string_view line);

}  // namespace cloakroom
