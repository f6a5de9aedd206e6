#pragma once

#include <csv.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom::tables {

/// How a file writes its cells.
struct Dialect {
  char separator = ',';
  bool quotes = true;          // "a,b" is one cell
  bool escapes = false;        // \t is a tab, \\ a backslash
  bool padded = false;         // a space follows each separator
  bool cr_ends_line = true;    // also without a line feed
  bool whole_lines = false;    // a line is one cell
  std::string null_word = {};  // stands for no value, as \N does
  /// For JSON that is not one object a line: how many brackets enclose a row. At 2, the rows are in
  /// the member `json_member` of an object.
  std::optional<size_t> json_depth = {};
  std::string json_member = {};
};

struct Cell {
  enum class Form : uint8_t {
    kPlain,
    kQuoted,
    kBadlyQuoted,  // begins with a quote that does not enclose it, and is taken as it stands
    kUnclosed,     // the same, because the text ends before a closing quote
    kNull,         // `text` is empty
    kExact,        // a JSON string or an escaped cell, which no spreadsheet has changed
  };
  std::string text;
  Form form = Form::kPlain;
};

/// One row of a file, on one line or more.
struct Record {
  std::vector<Cell> cells;
  std::string_view text;  // as in the file, without its line end
  uint64_t line = 0;      // on which it begins, from 1
  size_t width = 0;       // the number of cells up to the last one that is not blank
  // Without quotes and escapes, a line break in a value leaves a line that is no row.
  bool precedes_fragment = false;
  bool follows_fragment = false;
};

/// `text` without the spaces, tabs, line ends and no-break spaces at its ends.
[[nodiscard]] std::string_view Trimmed(std::string_view text);
/// Appends a cell of CSV with commas. It has quotes where a reader could need them.
void AppendCsvCell(std::string& out, std::string_view text);

/// Cuts text into records and cells.
class Splitter {
 public:
  explicit Splitter(Dialect dialect);
  ~Splitter();
  Splitter(const Splitter&) = delete;
  Splitter& operator=(const Splitter&) = delete;

  /// Reads the record with which `text` begins.
  ///   is_all   no more text follows
  ///   returns  its size with its line end; nothing: more text is needed
  [[nodiscard]] std::optional<size_t> Split(std::string_view text, bool is_all, Record& record);

 private:
  // These read the cell with which `text` begins, and return its size. That is the size of `text`
  // if the cell may go on. Nothing: the first quote does not enclose a cell.
  [[nodiscard]] size_t ReadCell(std::string_view text, bool is_all, Cell& cell);
  [[nodiscard]] size_t ReadPlain(std::string_view text, Cell& cell) const;
  [[nodiscard]] std::optional<size_t> ReadQuoted(std::string_view text, Cell& cell);
  [[nodiscard]] std::optional<size_t> ReadQuotedWithEscapes(std::string_view text,
                                                            Cell& cell) const;
  [[nodiscard]] bool EndsCell(std::string_view text, size_t at) const;

  const Dialect dialect_;
  csv_parser parser_{};
};

}  // namespace cloakroom::tables
