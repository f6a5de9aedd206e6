#include "client/cli/format/text_layout.h"

#include <absl/strings/str_split.h>
#include <utf8proc.h>

#include <algorithm>

#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

/// Removes the first character of `text`, and returns its width on a terminal.
size_t TakeColumns(std::string_view& text) {
  utf8proc_int32_t point = 0;
  const auto bytes = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                      std::ssize(text), &point);
  text.remove_prefix(bytes > 0 ? static_cast<size_t>(bytes) : 1);
  return bytes > 0 ? static_cast<size_t>(utf8proc_charwidth(point)) : 1;
}

size_t ColumnsOf(std::string_view text) {
  if (IsPrintableAscii(text)) return text.size();
  size_t columns = 0;
  while (!text.empty()) columns += TakeColumns(text);
  return columns;
}

}  // namespace

bool IsPrintableAscii(std::string_view text) {
  for (const unsigned char c : text)
    if (c < ' ' || c > '~') return false;
  return true;
}

std::string PrintableText(std::string_view text) {
  if (IsPrintableAscii(text)) return std::string(text);
  std::string printable;
  AppendPrintable(printable, text);
  return printable;
}

std::string ShortenedText(std::string_view text, size_t columns_max) {
  constexpr std::string_view kMore = "...";
  std::string shown = PrintableText(text);
  if (ColumnsOf(shown) <= columns_max) return shown;
  std::string_view rest = shown;
  size_t kept_bytes = 0;
  for (size_t columns = kMore.size(); columns <= columns_max; columns += TakeColumns(rest))
    kept_bytes = shown.size() - rest.size();
  return shown.erase(kept_bytes).append(kMore);
}

std::string WrappedText(std::string_view text, size_t indent) {
  constexpr size_t kColumnsMax = 79;
  const std::vector<std::string> words = absl::StrSplit(std::string(text), ' ', absl::SkipEmpty());
  std::string lines;
  size_t column = indent;
  for (const std::string& word : words) {
    if (!lines.empty() && ++column + ColumnsOf(word) > kColumnsMax) {
      lines.append("\n").append(indent, ' ');
      column = indent;
    } else if (!lines.empty()) {
      lines += ' ';
    }
    lines += word;
    column += ColumnsOf(word);
  }
  return lines + '\n';
}

std::string CellOf(std::string_view text) {
  constexpr size_t kColumnsMax = 45;  // a table cell must fit the longest IPv6 address
  return text.empty() ? "-" : ShortenedText(text, kColumnsMax);
}

std::string TableText(const std::vector<TextRow>& rows) {
  std::vector<size_t> widths;
  return TableText(rows, widths);
}

std::string TableText(const std::vector<TextRow>& rows, std::vector<size_t>& widths) {
  for (const TextRow& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], ColumnsOf(row[i]));
  }
  std::string text;
  for (const TextRow& row : rows) {
    for (size_t i = 0; i + 1 < row.size(); ++i)
      text.append(row[i]).append(widths[i] - ColumnsOf(row[i]) + 2, ' ');
    text += row.back() + "\n";
  }
  return text;
}

}  // namespace cloakroom
