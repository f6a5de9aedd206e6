#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/text/text_lines.h"

namespace cloakroom {

// The words of configuration files, whatever they mean.

/// Splits a line at blanks. "..." may contain the escapes \n \r \t \a \b \xHH, and '...' only \'.
///   returns  nullopt if a quote is not closed, or no blank follows it, or the line has a NUL or LF
[[nodiscard]] std::optional<std::vector<std::string>> SplitWords(std::string_view line);

/// The names of a list in which single blanks separate them.
[[nodiscard]] std::vector<std::string_view> NamesIn(std::string_view list);

/// Whether a # stands outside of quotes behind the first `words` words of a trimmed line, and
/// begins a word. A # before the hash of a password does not count.
[[nodiscard]] bool HasCommentBehind(std::string_view line, size_t words);

}  // namespace cloakroom
