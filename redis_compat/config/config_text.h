#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/text/text_lines.h"

namespace cloakroom {

// Tokenizing of configuration lines.

/// Splits a line at whitespace. "..." supports the escapes \n \r \t \a \b \xHH, and '...' only \'.
///   returns  nullopt for an unclosed quote, text right after a closing quote, or a NUL or LF
[[nodiscard]] std::optional<std::vector<std::string>> SplitArgs(std::string_view line);

/// Splits a list of names at single spaces.
[[nodiscard]] std::vector<std::string_view> NamesIn(std::string_view list);

/// Whether a trimmed line has a trailing comment: an unquoted argument that starts with #,
/// after the first `arg_count` arguments. A password hash (#HASH) does not count.
[[nodiscard]] bool HasTrailingComment(std::string_view line, size_t arg_count);

}  // namespace cloakroom
