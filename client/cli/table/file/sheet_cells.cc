#include "client/cli/table/file/sheet_cells.h"

#include <absl/strings/escaping.h>

#include <utility>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/values.h"
#include "store/base/number.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

constexpr std::string_view kBinaryCell = "'base64:";

bool MayEndCell(char c) { return c == ';' || c == '\t' || c == '\r' || c == '\n'; }

bool NeedsApostrophe(std::string_view text) {
  const size_t first = text.find_first_not_of(" \"\xC2\xA0");
  return text.starts_with('\'') ||
         (first != text.npos && std::string_view("=+-@\t").find(text[first]) != text.npos);
}

std::string UnescapeCell(const std::string& cell) {
  std::string text;
  if (cell.starts_with(kBinaryCell) && absl::Base64Unescape(cell.substr(kBinaryCell.size()), &text))
    return text;
  for (size_t i = 0; i < cell.size(); ++i)
    if (cell[i] != '\'' || (i > 0 && !MayEndCell(cell[i - 1]))) text += cell[i];
  return text;
}

}  // namespace

std::string EscapeCell(std::string_view text, bool is_id) {
  // Integers need no escaping unless they are ids. An id starts its CSV line, and a spreadsheet
  // that expects semicolons reads the whole line as one cell, which could be a formula.
  if (int64_t number = 0; !is_id && ParseInteger(text, number)) return std::string(text);
  std::string cell;
  if (text.empty() || text.starts_with('\r') || NeedsApostrophe(text) ||
      (is_id &&
       (Stripped(text) != text || Folded(text) == "id" || !WhyIdLooksDamaged(text, true).empty())))
    cell = "'";
  for (size_t i = 0; i < text.size(); ++i) {
    cell += text[i];
    if (MayEndCell(text[i]) && NeedsApostrophe(text.substr(i + 1))) cell += '\'';
  }
  if (IsUtf8(text) && text.find('\0') == text.npos && !cell.starts_with(kBinaryCell)) return cell;
  return std::string(kBinaryCell) + absl::Base64Escape({text.data(), text.size()});
}

bool IsEscapedFormula(std::string_view text) {
  return text.starts_with('\'') &&
         (Stripped(text.substr(1)).find_first_of("=+-@") == 0 || text.find_first_of("\t\r") == 1);
}

void UnescapeCells(Apostrophes apostrophes, Record& record) {
  if (apostrophes == Apostrophes::kNone) return;
  for (Cell& cell : record.cells) {
    const bool is_escaped = cell.text.starts_with('\'');
    if (apostrophes == Apostrophes::kOurs) {
      cell.text = UnescapeCell(cell.text);
      if (is_escaped) cell.form = Cell::Form::kExact;
    } else if (apostrophes == Apostrophes::kAuth0 ? is_escaped : IsEscapedFormula(cell.text)) {
      cell.text.erase(0, 1);
    }
  }
}

}  // namespace cloakroom::tables
