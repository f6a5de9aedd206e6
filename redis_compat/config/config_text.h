#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

// The lines and words of configuration files, whatever they mean.

inline constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

/// Removes the first line from `text` and returns it without its end, which is LF, CR LF or CR.
[[nodiscard]] std::string_view NextLine(std::string_view& text);

/// A line without blanks at its ends, and without a byte order mark. Any line may have one, because
/// files are joined with cat.
[[nodiscard]] std::string_view Trimmed(std::string_view line);

/// Why `line`, which is not trimmed, cannot belong to a text in UTF-8. Empty: it can.
[[nodiscard]] std::string_view EncodingFault(std::string_view line);

/// Splits a line at blanks. "..." may contain the escapes \n \r \t \a \b \xHH, and '...' only \'.
///   returns  nullopt if a quote is not closed, or no blank follows it, or the line has a NUL or LF
[[nodiscard]] std::optional<std::vector<std::string>> SplitWords(std::string_view line);

/// The names of a list in which single blanks separate them.
[[nodiscard]] std::vector<std::string_view> NamesIn(std::string_view list);

/// Whether a # stands outside of quotes behind the first `words` words of a trimmed line, and
/// begins a word. A # before the hash of a password does not count.
[[nodiscard]] bool HasCommentBehind(std::string_view line, size_t words);

}  // namespace cloakroom
