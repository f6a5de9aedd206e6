#pragma once

#include <csv.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom::tables {

/// The limit of a record's text, and of a row of JSON.
inline constexpr size_t kRecordBytesMax = size_t{8} << 20;

/// The syntax of a file's records and cells.
struct Dialect {
  char separator = ',';
  bool quotes = true;          // "a,b" is one cell
  bool escapes = false;        // \t is a tab, \\ a backslash
  bool padded = false;         // a space follows each separator
  bool cr_ends_line = true;    // even without a line feed
  bool whole_lines = false;    // a line is one cell
  std::string null_word = {};  // marks a missing value, like \N
  /// For JSON other than JSON Lines: the number of brackets around each row. At depth 2, the
  /// rows are in the top-level member `json_member`.
  std::optional<size_t> json_depth = {};
  std::string json_member = {};
};

struct Cell {
  enum class Form : uint8_t {
    kPlain,
    kQuoted,
    kBadlyQuoted,  // starts with a quote that does not enclose it; taken literally
    kUnclosed,     // the input ends before the closing quote; taken literally
    kNull,         // `text` is empty
    kExact,        // a JSON string or an escaped cell, which no spreadsheet has changed
  };
  std::string text;
  Form form = Form::kPlain;
};

/// One row of a file, which may span several lines.
struct Record {
  std::vector<Cell> cells;
  std::string_view text;  // as in the file, without the line ending
  uint64_t line = 0;      // the first line, counting from 1
  size_t width = 0;       // the number of cells up to the last one that is not blank
  // Without quoting or escapes, a line break in a value leaves a partial row: a fragment.
  bool precedes_fragment = false;
  bool follows_fragment = false;
};

/// Appends a cell of comma-separated CSV, quoted if a reader might need it.
void AppendCsvCell(std::string& out, std::string_view text);

/// Splits text into records and cells.
class Splitter {
 public:
  explicit Splitter(Dialect dialect);
  ~Splitter();
  Splitter(const Splitter&) = delete;
  Splitter& operator=(const Splitter&) = delete;

  /// Parses the first record in `text`. `is_all` means that no more input follows. A record
  /// with more than kRecordBytesMax may lack cells.
  ///   returns  the record's size including its line ending, or nullopt if more input is needed
  [[nodiscard]] std::optional<size_t> Split(std::string_view text, bool is_all, Record& record);

 private:
  /// Parses the cells of the first record, and returns their size in `text`. Each cell beyond
  /// `cells_max` overwrites the last one.
  size_t ReadCells(std::string_view text, bool is_all, size_t cells_max, std::vector<Cell>& cells);
  // These parse the first cell in `text` and return its size, which is the size of `text` if
  // the cell may continue. They return nullopt if the opening quote does not enclose a cell.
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
