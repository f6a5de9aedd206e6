#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// `text` as one line that cannot command a terminal.
[[nodiscard]] std::string PrintableText(std::string_view text);

/// PrintableText, cut to `columns_max` columns of a terminal. A text that was cut ends in "...".
[[nodiscard]] std::string ShortenedText(std::string_view text, size_t columns_max);

/// Breaks `text` at blanks, for a terminal of 80 columns whose cursor stands at column `indent`.
/// Further lines are indented as far. Ends with a line feed.
[[nodiscard]] std::string WrappedText(std::string_view text, size_t indent);

/// ShortenedText for a cell of a table, or "-" if `text` is empty.
[[nodiscard]] std::string CellOf(std::string_view text);

using TextRow = std::vector<std::string>;

/// Aligns the columns of a table. Two blanks stand between them. No row is empty.
[[nodiscard]] std::string TextTable(const std::vector<TextRow>& rows);

}  // namespace cloakroom
