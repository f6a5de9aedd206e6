#pragma once

#include <string_view>

namespace cloakroom {

// The lines of text files, as people save them.

inline constexpr std::string_view kBlanks = " \t\r\n\v\f";
inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

/// Removes the first line from `text` and returns it without its end, which is LF, CR LF or CR.
[[nodiscard]] std::string_view NextLine(std::string_view& text);

/// A line without blanks at its ends, and without a byte order mark. Any line may have one, because
/// files are joined with cat.
[[nodiscard]] std::string_view Trimmed(std::string_view line);

/// Why `line`, which is not trimmed, cannot belong to a text in UTF-8. Empty: it can.
[[nodiscard]] std::string_view EncodingFault(std::string_view line);

}  // namespace cloakroom
