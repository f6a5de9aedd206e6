#include "client/cli/table/header.h"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

#include "client/cli/table/dates.h"
#include "client/cli/table/records.h"
#include "client/cli/table/values.h"

namespace cloakroom::tables {
namespace {

constexpr size_t kSampleRecords = 200;
constexpr size_t kSampleBytes = size_t{1} << 20;

/// The first records of a file, as one separator cuts them. They have no `text`.
struct Sample {
  Dialect dialect;
  std::vector<Record> records;
};

/// One way to read a file.
struct Reading {
  const Sample* sample = nullptr;
  const Record* header = nullptr;
  Result<Columns> columns = Columns();
  std::tuple<bool, bool, size_t, size_t> rank;  // the highest is taken
};

Result<Sample> TakeSample(TextFile& file, const Dialect& dialect, uint64_t first_line) {
  Sample sample{dialect, {}};
  size_t bytes = 0;
  TRY_VOID(ForEachRecord(file, dialect, first_line, [&](Record& record) -> Result<bool> {
    sample.records.push_back({record.cells, {}, record.line});
    bytes += record.text.size();
    return sample.records.size() < kSampleRecords && bytes < kSampleBytes;
  }));
  return sample;
}

/// Whether the text is a number or a UUID, and so hardly the name of a column.
bool LooksLikeId(std::string_view text) {
  text = Trimmed(text);
  const auto is_of_uuid = [](char c) { return absl::ascii_isxdigit(c) || c == '-'; };
  return (!text.empty() && std::ranges::all_of(text, absl::ascii_isdigit)) ||
         (text.size() >= 24 && std::ranges::all_of(text, is_of_uuid));
}

std::vector<std::string> NamesIn(const Record& record) {
  std::vector<std::string> names;
  names.reserve(record.cells.size());
  for (const Cell& cell : record.cells) {
    // A space before the quote has kept it from being read as one.
    const std::string_view name = Trimmed(cell.text);
    const bool is_quoted = name.size() > 1 && name.starts_with('"') && name.ends_with('"');
    names.emplace_back(is_quoted ? name.substr(1, name.size() - 2) : name);
  }
  return names;
}

/// A table of several columns whose rows fit is better than any other, and known names are better
/// than unknown ones.
void Rank(Reading& reading, size_t width, std::span<const Record> rows) {
  const auto fitting = static_cast<size_t>(std::ranges::count_if(rows, [width](const Record& row) {
    return row.cells.size() >= width && row.Width() <= width;
  }));
  reading.rank = {width > 1 && (fitting > 0 || rows.empty()),
                  reading.header != nullptr && (!reading.columns || reading.columns->is_sure),
                  fitting, width};
}

/// The reading in which the record `at` is the header, if it can be one.
std::optional<Reading> WithHeader(const Sample& sample, size_t at, const FileOptions& options) {
  const Record& header = sample.records[at];
  const std::span<const Record> rows = std::span(sample.records).subspan(at + 1);
  const bool is_stated = options.header_line != 0;
  if (is_stated && header.line != options.header_line) return std::nullopt;
  Reading reading{&sample, &header, ReadColumns(NamesIn(header), options), {}};
  if (!is_stated) {
    if (!reading.columns && reading.columns.error().code == Code::kNotFound) return std::nullopt;
    const auto is_value = [](const Cell& cell) { return cell.text.find('@') != cell.text.npos; };
    if (LooksLikeId(header.cells[0].text) || std::ranges::any_of(header.cells, is_value))
      return std::nullopt;
    if (reading.columns && !reading.columns->is_sure) {
      // Unknown names are a header if ids of another look stand right below them.
      const auto has_ids = [&](const Record& record) {
        const auto has = [&](size_t i) {
          return i < record.Width() && LooksLikeId(record.cells[i].text);
        };
        return has(reading.columns->id) && has(reading.columns->other);
      };
      if (rows.empty() || !has_ids(rows.front()) ||
          std::ranges::any_of(std::span(sample.records).first(at + 1), has_ids))
        return std::nullopt;
    }
  }
  if (!options.columns.empty()) reading.columns = ReadColumns(options.columns, options);
  Rank(reading, header.Width(), rows);
  return reading;
}

/// Names for the columns of friendships without a header: two ids, then a state or a time.
std::vector<std::string> NamesByValues(const Record& row) {
  if (row.Width() < 2 || !LooksLikeId(row.cells[0].text) || !LooksLikeId(row.cells[1].text))
    return {};
  std::vector<std::string> names = {"a", "b"};
  for (const Cell& cell : std::span(row.cells).first(row.Width()).subspan(2)) {
    // A number might be an id, behind the number of the row.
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
    names = NamesByValues(*std::ranges::max_element(sample.records, {}, &Record::Width));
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
    for (size_t at = 0; at < sample.records.size(); ++at) consider(WithHeader(sample, at, options));
  }
  return best;
}

/// Whether a space follows each separator of the header.
bool IsPadded(const Record& header) {
  return header.Width() > 1 &&
         std::ranges::all_of(
             std::span(header.cells).first(header.Width()).subspan(1), [](const Cell& cell) {
               return cell.form != Cell::Form::kQuoted && cell.text.starts_with(' ');
             });
}

/// Sets what the first piece of the text shows: line ends, JSON, and Excel's line `sep=;`.
void ReadHead(std::string_view head, bool is_all, Layout& layout, std::string& separators) {
  const size_t end = std::min(head.find_first_of("\r\n"), head.size());
  layout.has_crlf = head.substr(end, 2) == "\r\n";
  // MySQL writes the line break CR LF within a value as CR, backslash, LF.
  layout.has_only_cr =
      head.substr(end, 1) == "\r" && !layout.has_crlf && head.substr(end, 3) != "\r\\\n";
  const std::string_view text = Trimmed(head);
  layout.is_json = text.starts_with('{') || text.starts_with("[{") ||
                   text.starts_with(fmt::format("{} line ", kReasonColumn));
  if (text.empty() && is_all) {  // as the export of an empty table is
    layout.is_json = true;
    layout.notes.emplace_back("it is empty");
  }
  const std::string_view line = head.substr(0, end).substr(head.starts_with('"') ? 1 : 0);
  if (line.size() > 4 && Folded(line.substr(0, 4)) == "sep=") {
    separators = line.substr(4, 1);
    layout.first_line = 2;
  }
}

tl::unexpected<Error> NoHeader(const std::vector<Sample>& samples, const FileOptions& options) {
  if (options.header_line != 0)
    return Fail(Code::kInvalid, "line {}: no header begins there", options.header_line);
  const std::vector<Record>& records = samples.front().records;
  if (records.empty()) return Fail(Code::kInvalid, "it has only empty rows");
  const bool of_users = options.kind == Kind::kUsers;
  return Fail(
      Code::kInvalid,
      "line {}, column 1: found no header with {}, here or below. Name the columns, such as "
      "--columns {}; add --header-line N if these names replace a header",
      records.front().line, of_users ? "a column `id`" : "two columns of ids",
      of_users ? "id,email,name" : "a,b,since");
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
    // In a dump, two stray quotes would hide all rows between them.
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
  if (header != nullptr) {
    layout.header_line = header->line;
    layout.first_line = header->line + 1;
    layout.dialect.padded = IsPadded(*header);
    layout.has_quoted_header = std::ranges::any_of(header->cells, [](const Cell& cell) {
      return cell.form == Cell::Form::kQuoted || cell.text.starts_with('"');
    });
    if (header != &best->sample->records.front() || !layout.columns.is_sure)
      layout.notes.push_back(fmt::format("line {} is taken for the header", header->line));
  } else if (options.columns.empty()) {
    layout.notes.push_back(fmt::format("there is no header; the columns are taken for {}",
                                       fmt::join(layout.columns.names, ",")));
  }
  for (const size_t column : layout.columns.unused)
    layout.notes.push_back(layout.columns.Describe(column) + " is left out");
  return layout;
}

}  // namespace cloakroom::tables
