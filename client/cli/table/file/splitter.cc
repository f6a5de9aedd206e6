#include "client/cli/table/file/splitter.h"

#include <algorithm>
#include <utility>

#include "client/cli/format/folded_text.h"

namespace cloakroom::tables {
namespace {

/// Decodes a backslash escape of PostgreSQL or MySQL.
char Unescaped(char letter) {
  constexpr std::string_view kLetters = "0bfnrtvZ";
  constexpr std::string_view kMeanings("\0\b\f\n\r\t\v\x1A", kLetters.size());
  const size_t at = kLetters.find(letter);
  return at == kLetters.npos ? letter : kMeanings[at];
}

void TakeQuotedCell(void* bytes, size_t size, void* taker) {
  Cell& cell = *static_cast<Cell*>(taker);
  cell.text.assign(size == 0 ? "" : static_cast<const char*>(bytes), size);
  cell.form = Cell::Form::kQuoted;
}

}  // namespace

void AppendCsvCell(std::string& out, std::string_view text) {
  if (text.find_first_of(",;\t\"\r\n\\") == text.npos && Stripped(text).size() == text.size()) {
    out += text;
    return;
  }
  const size_t before = out.size();
  const size_t most = 2 * text.size() + 2;
  out.resize(before + most);
  out.resize(before + csv_write(out.data() + before, most, text.data(), text.size()));
}

Splitter::Splitter(Dialect dialect) : dialect_(std::move(dialect)) {
  csv_init(&parser_, CSV_STRICT);
  csv_set_delim(&parser_, static_cast<unsigned char>(dialect_.separator));
  csv_set_space_func(&parser_, [](unsigned char) { return 0; });  // keep libcsv from trimming cells
  csv_set_blk_size(&parser_, size_t{64} << 10);
}

Splitter::~Splitter() { csv_free(&parser_); }

inline bool Splitter::EndsCell(std::string_view text, size_t at) const {
  const char c = text[at];
  if (c == '\r') return dialect_.cr_ends_line || text.substr(at + 1).starts_with('\n');
  return c == '\n' || (c == dialect_.separator && !dialect_.whole_lines);
}

std::optional<size_t> Splitter::Split(std::string_view text, bool is_all, Record& record) {
  // An empty cell takes 40 times its text in memory. So all cells of a very wide record are kept
  // only once it is known to end within the limit.
  constexpr size_t kCellsAtFirst = 4096;
  const size_t at = ReadCells(text, is_all, kCellsAtFirst, record.cells);
  const std::string_view rest = text.substr(at);
  if (!is_all && (rest.empty() || rest == "\r")) return std::nullopt;
  if (record.cells.size() == kCellsAtFirst && at <= kRecordBytesMax)
    ReadCells(text, is_all, SIZE_MAX, record.cells);
  size_t count = record.cells.size();
  while (count > 0 && Stripped(record.cells[count - 1].text).empty()) --count;
  record.width = count;
  record.text = text.substr(0, at);
  return at + (rest.starts_with("\r\n") ? 2 : std::min<size_t>(rest.size(), 1));
}

size_t Splitter::ReadCells(std::string_view text, bool is_all, size_t cells_max,
                           std::vector<Cell>& cells) {
  size_t count = 0;
  size_t at = 0;
  for (;;) {
    if (count < cells_max) ++count;
    if (count > cells.size()) cells.emplace_back();
    at += ReadCell(text.substr(at), is_all, cells[count - 1]);
    if (at == text.size() || text[at] == '\n' || text[at] == '\r') break;
    ++at;
    if (dialect_.padded && text.substr(at).starts_with(' ')) ++at;
  }
  cells.resize(count);
  return at;
}

size_t Splitter::ReadCell(std::string_view text, bool is_all, Cell& cell) {
  if (!dialect_.quotes || !text.starts_with('"')) return ReadPlain(text, cell);
  cell.form = Cell::Form::kUnclosed;
  const std::optional<size_t> quoted =
      dialect_.escapes ? ReadQuotedWithEscapes(text, cell) : ReadQuoted(text, cell);
  if (quoted && (!is_all || cell.form == Cell::Form::kQuoted)) return *quoted;
  const size_t size = ReadPlain(text, cell);
  cell.form = quoted ? Cell::Form::kUnclosed : Cell::Form::kBadlyQuoted;
  return size;
}

size_t Splitter::ReadPlain(std::string_view text, Cell& cell) const {
  size_t at = 0;
  if (dialect_.escapes) {
    cell.text.clear();
    for (; at < text.size() && !EndsCell(text, at); ++at)
      cell.text += text[at] == '\\' && at + 1 < text.size() ? Unescaped(text[++at]) : text[at];
  } else {
    while (at < text.size() && !EndsCell(text, at)) ++at;
    cell.text.assign(text.data(), at);
  }
  const std::string_view written = text.substr(0, at);
  const bool is_null = written == "\\N" || (at > 0 && written == dialect_.null_word);
  cell.form = is_null ? Cell::Form::kNull : Cell::Form::kPlain;
  if (is_null) cell.text.clear();
  return at;
}

// Feeds libcsv one cell at a time, so that a stray quote cannot corrupt all later rows.
std::optional<size_t> Splitter::ReadQuoted(std::string_view text, Cell& cell) {
  std::optional<size_t> size = text.size();
  for (size_t fed = 0, quote = 0;
       (quote = text.find('"', std::max<size_t>(fed, 1))) != text.npos;) {
    const std::string_view part = text.substr(fed, quote + 2 - fed);
    fed += part.size();
    if (csv_parse(&parser_, part.data(), part.size(), TakeQuotedCell, nullptr, &cell) <
        part.size()) {
      size.reset();
      break;
    }
    if (quote + 1 == text.size()) csv_fini(&parser_, TakeQuotedCell, nullptr, &cell);
    if (cell.form == Cell::Form::kQuoted) {
      size = quote + 1;
      break;
    }
  }
  csv_fini(&parser_, nullptr, nullptr, nullptr);
  return size;
}

std::optional<size_t> Splitter::ReadQuotedWithEscapes(std::string_view text, Cell& cell) const {
  cell.text.clear();
  for (size_t at = 1; at < text.size(); ++at) {
    const bool is_last = at + 1 == text.size();
    if (text[at] != '"') {
      cell.text += text[at] == '\\' && !is_last ? Unescaped(text[++at]) : text[at];
    } else if (is_last || text[at + 1] == '\r' || EndsCell(text, at + 1)) {
      cell.form = Cell::Form::kQuoted;
      return at + 1;
    } else if (text[++at] == '"') {
      cell.text += '"';
    } else {
      return std::nullopt;
    }
  }
  return text.size();
}

}  // namespace cloakroom::tables
