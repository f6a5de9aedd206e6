#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// Whether each byte is a character that takes one column.
[[nodiscard]] bool IsPrintableAscii(std::string_view text);

/// Returns `text` as a single line, with terminal control characters escaped.
[[nodiscard]] std::string PrintableText(std::string_view text);

/// Like PrintableText, but truncates to `columns_max` terminal columns, ending in "..." if cut.
[[nodiscard]] std::string ShortenedText(std::string_view text, size_t columns_max);

/// Wraps `text` at spaces for an 80-column terminal whose cursor is at column `indent`. Indents
/// later lines to that column, and ends with a newline.
[[nodiscard]] std::string WrappedText(std::string_view text, size_t indent);

/// Formats a table cell with ShortenedText, or as "-" if `text` is empty.
[[nodiscard]] std::string CellOf(std::string_view text);

using TextRow = std::vector<std::string>;

/// Formats `rows` as aligned columns, two spaces apart. No row may be empty.
[[nodiscard]] std::string TableText(const std::vector<TextRow>& rows);
/// Formats a part of a long table. `widths` carries the columns from part to part, and only grows.
[[nodiscard]] std::string TableText(const std::vector<TextRow>& rows, std::vector<size_t>& widths);

}  // namespace cloakroom
