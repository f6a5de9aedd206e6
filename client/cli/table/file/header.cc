#include "client/cli/table/file/header.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "client/cli/format/dates.h"
#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/friend_columns.h"
#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/records.h"
#include "client/cli/table/file/row_shape.h"
#include "client/cli/table/file/values.h"

namespace cloakroom::tables {
namespace {

constexpr size_t kSampleRecords = 200;
constexpr size_t kSampleBytes = size_t{1} << 20;

/// The first records of a file, split with one candidate separator. Their `text` is not kept.
struct Sample {
  Dialect dialect;
  std::vector<Record> records;
};

/// One candidate interpretation of a file's dialect and header.
struct Reading {
  const Sample* sample = nullptr;
  const Record* header = nullptr;
  Result<Columns> columns = Columns();
  std::tuple<bool, bool, size_t, size_t> rank;  // the candidate with the highest rank wins
};

Result<Sample> TakeSample(TextFile& file, const Dialect& dialect, uint64_t first_line) {
  Sample sample{dialect, {}};
  size_t bytes = 0;
  TRY_VOID(ForEachRecord(file, dialect, first_line, [&](Record& record) -> Result<bool> {
    sample.records.push_back({record.cells, {}, record.line, record.width});
    bytes += record.text.size();
    return sample.records.size() < kSampleRecords && bytes < kSampleBytes;
  }));
  return sample;
}

std::vector<std::string> NamesIn(const Record& record) {
  std::vector<std::string> names;
  names.reserve(record.cells.size());
  for (const Cell& cell : record.cells) {
    // Strip quotes that the CSV parser has missed because a space precedes them.
    const std::string_view name = Stripped(cell.text);
    const bool is_quoted = name.size() > 1 && name.starts_with('"') && name.ends_with('"');
    names.emplace_back(is_quoted ? name.substr(1, name.size() - 2) : name);
  }
  return names;
}

bool IsExportHeader(const Record& record) {
  return std::ranges::count(record.cells, kExportColumn, &Cell::text) > 0;
}

Result<Columns> ReadExportHeader(Record header, const FileOptions& options) {
  if (!options.columns.empty()) return ReadColumns(options.columns, options);
  UnescapeCells(Apostrophes::kOurs, header);
  std::vector<std::string> names;
  names.reserve(header.cells.size());
  for (const Cell& cell : header.cells)
    names.push_back(cell.text == kExportColumn ? "" : cell.text);
  return ReadColumns(std::move(names), options, Writer::kExport);
}

/// Ranks a candidate. Several columns with rows of matching width count most, followed by
/// recognized column names.
void Rank(Reading& reading, size_t width, std::span<const Record> rows) {
  const auto fitting = static_cast<size_t>(std::ranges::count_if(rows, [width](const Record& row) {
    return row.cells.size() >= width && row.width <= width;
  }));
  reading.rank = {width > 1 && (fitting > 0 || rows.empty()),
                  reading.header != nullptr && (!reading.columns || reading.columns->is_sure),
                  fitting, width};
}

tl::unexpected<Error> HeaderOrRow(uint64_t line) {
  return Fail(
      Code::kInvalid,
      "line {0} may be a header; use --header-line {0} if it is, or --header-line 0 if it is a row",
      line);
}

/// Whether two records start with the same text before a number, as `user1,user2` and `user7,user9`
/// do.
bool AreNumberedAlike(const Record& a, const Record& b) {
  const std::string& text = a.cells[0].text;
  const size_t digit = text.find_first_of("0123456789");
  return digit != text.npos && b.cells[0].text.starts_with(text.substr(0, digit));
}

/// Returns the candidate that uses record `at` as the header, or nullopt if that record cannot be a
/// header.
std::optional<Reading> WithHeader(const Sample& sample, size_t at, const FileOptions& options) {
  const Record& header = sample.records[at];
  const std::span<const Record> rows = std::span(sample.records).subspan(at + 1);
  const bool is_stated = options.header_line != 0;
  if (is_stated && header.line != options.header_line) return std::nullopt;
  const bool is_export = IsExportHeader(header) || (at == 0 && options.is_old_export == true);
  Reading reading{
      &sample,
      &header,
      is_export ? ReadExportHeader(header, options) : ReadColumns(NamesIn(header), options),
      {}};
  if (!is_stated && (!is_export || at > 0)) {
    if (!reading.columns && reading.columns.error().code == Code::kNotFound) return std::nullopt;
    const auto is_value = [](const Cell& cell) { return cell.text.find('@') != cell.text.npos; };
    if (LooksLikeId(header.cells[0].text) || std::ranges::any_of(header.cells, is_value))
      return std::nullopt;
    if (reading.columns && !reading.columns->is_sure) {
      // A row of unrecognized names counts as a header if the next row holds ids and looks
      // different.
      const auto has_ids = [&](const Record& record) {
        const auto has = [&](size_t i) {
          return i < record.width && LooksLikeId(record.cells[i].text);
        };
        return has(reading.columns->id) && has(reading.columns->other);
      };
      if (rows.empty() || !has_ids(rows.front()) ||
          std::ranges::any_of(std::span(sample.records).first(at + 1), has_ids))
        return std::nullopt;
    }
  }
  if (!options.columns.empty()) reading.columns = ReadColumns(options.columns, options);
  if (!options.columns.empty() && !is_stated && !rows.empty() && AreNumberedAlike(header, rows[0]))
    reading.columns = HeaderOrRow(header.line);
  Rank(reading, header.width, rows);
  if (is_export && at == 0) reading.rank = {true, true, SIZE_MAX, 0};
  return reading;
}

/// Infers the column names of a friendship file that has no header: two ids, then a state or a
/// time.
std::vector<std::string> NamesByValues(const Record& row) {
  if (row.width < 2 || !LooksLikeId(row.cells[0].text) || !LooksLikeId(row.cells[1].text))
    return {};
  std::vector<std::string> names = {"a", "b"};
  for (const Cell& cell : std::span(row.cells).first(row.width).subspan(2)) {
    // If the first column is a row number, a number in a later column may be a user id, not a time.
    constexpr size_t kDigitsOfTime = 9;
    const bool may_be_id = LooksLikeId(cell.text) && (cell.text.size() < kDigitsOfTime ||
                                                      row.cells[1].text.size() >= kDigitsOfTime);
    if (!may_be_id && ParseTime(cell.text, {}))
      names.emplace_back("since");
    else if (!cell.text.empty() && ParseState(cell.text))
      names.emplace_back("state");
    else
      return {};
  }
  return names;
}

std::optional<Reading> WithoutHeader(const Sample& sample, const FileOptions& options) {
  std::vector<std::string> names = options.columns;
  if (names.empty() && options.kind == Kind::kFriends && !sample.records.empty() &&
      LooksLikeId(sample.records[0].cells[0].text))
    names = NamesByValues(*std::ranges::max_element(sample.records, {}, &Record::width));
  if (names.empty() && options.kind == Kind::kUsers)
    names = NamesOfFirebase(CellsOfFirebase(sample.records));
  if (names.empty()) return std::nullopt;
  Reading reading{&sample, nullptr, ReadColumns(names, options), {}};
  Rank(reading, names.size(), sample.records);
  return reading;
}

std::optional<Reading> BestReading(const std::vector<Sample>& samples, const FileOptions& options) {
  std::optional<Reading> best;
  const auto consider = [&best](std::optional<Reading> reading) {
    if (reading && (!best || reading->rank > best->rank)) best = std::move(reading);
  };
  for (const Sample& sample : samples) {
    if (options.header_line == 0) consider(WithoutHeader(sample, options));
    for (size_t at = 0; at < sample.records.size() && !options.has_no_header; ++at)
      consider(WithHeader(sample, at, options));
  }
  return best;
}

/// Whether a space follows each separator of the header.
bool IsPadded(const Record& header) {
  return header.width > 1 &&
         std::ranges::all_of(
             std::span(header.cells).first(header.width).subspan(1), [](const Cell& cell) {
               return cell.form != Cell::Form::kQuoted && cell.text.starts_with(' ');
             });
}

/// Detects the line endings, the JSON format and Excel's `sep=;` line from the start of the file.
void ReadHead(std::string_view head, bool is_all, Layout& layout, std::string& separators) {
  const size_t end = std::min(head.find_first_of("\r\n"), head.size());
  layout.has_crlf = head.substr(end, 2) == "\r\n";
  // MySQL does not escape CR, so it writes CR LF inside a value as CR, backslash, LF. In a file
  // with CR line endings, LF appears only inside quotes.
  layout.has_only_cr = head.substr(end, 1) == "\r" && !layout.has_crlf &&
                       head.substr(end, 3) != "\r\\\n" &&
                       (head.find('\n') == head.npos || head.find('"') != head.npos);
  const std::string_view text = Stripped(head);
  layout.is_json = text.starts_with('{') ||
                   (text.starts_with('[') && Stripped(text.substr(1)).find_first_of("{]") == 0) ||
                   text.starts_with(fmt::format("{} line ", kReasonColumn));
  if (text.empty() && is_all) {  // exporting an empty table produces an empty file
    layout.is_json = true;
    layout.remarks.emplace_back("it is empty");
  }
  const std::string_view line = head.substr(0, end).substr(head.starts_with('"') ? 1 : 0);
  if (line.size() > 4 && Folded(line.substr(0, 4)) == "sep=") {
    separators = line.substr(4, 1);
    layout.first_line = 2;
  }
}

tl::unexpected<Error> NoHeader(const std::vector<Sample>& samples, const FileOptions& options) {
  if (options.header_line != 0)
    return Fail(Code::kInvalid, "line {}: no header starts there", options.header_line);
  const std::vector<Record>& records = samples.front().records;
  if (records.empty()) return Fail(Code::kInvalid, "it has only empty rows");
  const bool of_users = options.kind == Kind::kUsers;
  return Fail(Code::kInvalid,
              "line {}, column 1: no header here or below has {}. Use {}, or name all columns, "
              "such as --columns {}; add --header-line N if these names replace a header{}",
              records.front().line, of_users ? "a column `id`" : "two columns of ids",
              of_users ? "--map COLUMN=id" : "--map COLUMN=a --map COLUMN=b",
              of_users ? "id,email,name" : "a,b,since",
              options.encoding.empty() ? "" : ". A wrong --encoding also hides the header");
}

/// Whether the first record looks like column names rather than data.
bool MayBeHeader(const std::vector<Record>& records, const Columns& columns) {
  const auto is_value = [](const Cell& cell) {
    return LooksLikeId(cell.text) || cell.text.find('@') != cell.text.npos;
  };
  const std::vector<Cell>& cells = records.front().cells;
  if (std::ranges::any_of(cells, is_value)) return false;
  for (size_t i = 0; i < std::min(cells.size(), columns.names.size()); ++i) {
    const std::string name = Squeezed(cells[i].text);
    if (name.size() < 2) continue;
    if (name == Squeezed(columns.names[i]) ||
        (i == columns.id && name.ends_with("id") && NamesUser(cells[i].text)))
      return true;
    if ((i == columns.id || columns.names[i] == "email") && name != "null" && records.size() > 1 &&
        i < records[1].cells.size() && is_value(records[1].cells[i]))
      return true;
  }
  return false;
}

/// Whether the ids look like those of an Auth0 export, such as 'auth0|5f7c. Auth0 puts an
/// apostrophe before every string, and starts most ids with a provider name.
bool HasAuth0Ids(const Reading& reading, const Columns& columns) {
  const std::span<const Record> rows(reading.header + 1, &reading.sample->records.back() + 1);
  const auto is_escaped_email = [](const Cell& cell) {
    return cell.text.starts_with('\'') && cell.text.find('@') != cell.text.npos;
  };
  for (size_t i = 0; i < columns.sources.size() && !rows.empty(); ++i) {
    if (i != columns.id && columns.sources[i] != "user_id") continue;
    const auto has_id = [&](const Record& row) {
      return i < row.cells.size() && row.cells[i].text.starts_with('\'') &&
             (row.cells[i].text.find('|') != std::string::npos ||
              (row.cells[i].form == Cell::Form::kQuoted &&
               std::ranges::any_of(row.cells, is_escaped_email)));
    };
    if (2 * std::ranges::count_if(rows, has_id) >= std::ssize(rows)) return true;
  }
  return false;
}

/// Returns the smallest cell count of any complete row. It can exceed the column count, because
/// some programs end every row with a separator.
size_t UsualCells(std::span<const Record> rows, const Columns& columns) {
  size_t cells = SIZE_MAX;
  for (const Record& row : rows)
    if (row.cells.size() >= columns.names.size()) cells = std::min(cells, row.cells.size());
  return cells == SIZE_MAX ? columns.names.size() : cells;
}

void UseHeader(const Reading& reading, const FileOptions& options, Layout& layout) {
  const Record& header = *reading.header;
  layout.header_line = header.line;
  layout.first_line = header.line + 1;
  layout.dialect.padded = IsPadded(header);
  layout.has_quoted_header = std::ranges::any_of(header.cells, [](const Cell& cell) {
    return cell.form == Cell::Form::kQuoted || cell.text.starts_with('"');
  });
  if (&header != &reading.sample->records.front() || !layout.columns.is_sure ||
      !options.columns.empty())
    layout.remarks.push_back(fmt::format("line {} is read as the header", header.line));
  if (IsExportHeader(header)) {
    layout.apostrophes = Apostrophes::kOurs;
  } else if (options.is_old_export == true) {
    layout.apostrophes = Apostrophes::kOldExport;
  } else if (options.kind == Kind::kUsers && HasAuth0Ids(reading, layout.columns)) {
    layout.apostrophes = Apostrophes::kAuth0;
    layout.remarks.emplace_back("it is an Auth0 export, so the ' before each text is removed");
  }
  layout.is_plain_csv =
      layout.apostrophes != Apostrophes::kNone || layout.columns.names.front() == kReasonColumn;
  layout.cells_max = header.cells.size();
  const std::span<const Record> rows(&header + 1, &reading.sample->records.back() + 1);
  const size_t usual = UsualCells(rows, layout.columns);
  if (usual <= layout.cells_max || layout.columns.names.front() == kReasonColumn) return;
  layout.cells_max = usual;
  if (usual > layout.columns.names.size())
    layout.remarks.emplace_back("the rows have more cells than the header; these must be empty");
}

Result<void> UseNoHeader(const std::vector<Record>& records, const FileOptions& options,
                         Layout& layout) {
  layout.cells_max = UsualCells(records, layout.columns);
  if (records.empty()) return {};
  const uint64_t line = records.front().line;
  if (!options.has_no_header && !options.columns.empty() && MayBeHeader(records, layout.columns))
    return HeaderOrRow(line);
  layout.remarks.push_back(fmt::format("there is no header; line {} is the first row", line));
  if (options.columns.empty() && options.kind == Kind::kUsers) {
    layout.remarks.emplace_back("it is read as a Firebase export; --columns names other columns");
    layout.is_plain_csv = layout.is_firebase = true;
    layout.cells_max = CellsOfFirebase(records);
    layout.dialect.padded = records.front().cells[2].text.starts_with(' ');
  }
  return {};
}

void WarnOfCsvOptions(const FileOptions& options, Layout& layout) {
  const auto warn = [&layout](bool is_given, const char* name) {
    if (is_given) layout.remarks.push_back(fmt::format("{} has no effect on JSON", name));
  };
  warn(options.header_line != 0 || options.has_no_header, "--header-line");
  warn(options.separator.has_value(), "--separator");
  warn(options.quotes.has_value(), "--quotes");
  warn(options.escapes.has_value(), "--escapes");
  warn(options.null_word.has_value(), "--null");
  warn(options.is_old_export.has_value(), "--old-export");
  warn(!options.columns.empty(), "unlike --map, --columns");
}

}  // namespace

Result<Layout> FindHeader(TextFile& file, const FileOptions& options) {
  Layout layout;
  std::string head;
  file.Rewind();
  TRY_VOID(file.Read(head));
  TRY(const bool has_more, file.Read(head));
  std::string separators = ",\t;|";
  ReadHead(head, !has_more, layout, separators);
  if (layout.is_json) {
    layout.dialect = {.quotes = false, .cr_ends_line = layout.has_only_cr, .whole_lines = true};
    FindJsonRows(head, layout.dialect);
    if (!Stripped(head).empty()) WarnOfCsvOptions(options, layout);
    return layout;
  }
  if (options.separator) separators = *options.separator;
  std::vector<Sample> samples;
  const uint64_t first_line = std::max(layout.first_line, options.header_line);
  for (const char separator : separators) {
    Dialect dialect{.separator = separator,
                    .quotes = options.quotes.value_or(true),
                    .escapes = options.escapes.value_or(false)};
    TRY(samples.emplace_back(), TakeSample(file, dialect, first_line));
    // Also try parsing without quotes, because in a database dump two stray quotes would hide all
    // rows between them.
    if (options.quotes || (separator != '\t' && separator != '|')) continue;
    dialect.quotes = false;
    TRY(samples.emplace_back(), TakeSample(file, dialect, first_line));
  }
  std::optional<Reading> best = BestReading(samples, options);
  if (!best) return NoHeader(samples, options);
  const Record* const header = best->header;
  if (!best->columns)
    return Fail(
        Code::kInvalid, "{}: {}",
        options.columns.empty() ? fmt::format("line {}", header ? header->line : 1) : "--columns",
        best->columns.error().message);
  layout.dialect = best->sample->dialect;
  layout.columns = *std::move(best->columns);
  if (header != nullptr)
    UseHeader(*best, options, layout);
  else
    TRY_VOID(UseNoHeader(best->sample->records, options, layout));
  return layout;
}

}  // namespace cloakroom::tables
