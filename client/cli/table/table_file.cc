#include "client/cli/table/table_file.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <numeric>
#include <utility>

#include "client/cli/table/dialect.h"
#include "client/cli/table/records.h"
#include "store/base/utf8.h"

namespace cloakroom::tables {
namespace {

/// The text of a state or a time. No such value is spelled like these words for "unknown".
std::string_view KnownValue(const Record& record, size_t column) {
  if (column == Columns::kNone) return "";
  const std::string_view text = Trimmed(record.cells[column].text);
  return text == "NULL" || text == "null" || text.starts_with("0000-00-00") ? "" : text;
}

}  // namespace

TableFile::TableFile(TextFile text, FileOptions options, Layout layout)
    : text_(std::move(text)), options_(std::move(options)), layout_(std::move(layout)) {}

Result<TableFile> TableFile::Open(TextFile text, FileOptions options) {
  TRY(Layout layout, FindHeader(text, options));
  TRY_VOID(SettleDialect(text, options, layout));
  if (options.encoding.empty() && text.encoding() == "WINDOWS-1252")
    layout.notes.emplace_back(
        "it is not UTF-8, and is read as Windows-1252; --encoding names another");
  return TableFile(std::move(text), std::move(options), std::move(layout));
}

Result<void> TableFile::Check(Take take) {
  if (!layout_.is_json) LookForUniqueFields();
  TRY_VOID(Read(take));
  for (const auto& [meant, column] : nearly_unique_)
    layout_.notes.push_back(
        fmt::format("{} is not a unique field; to make it one, name it {}", column, meant));
  if (has_fields_ && !has_unique_field_ && nearly_unique_.empty())
    layout_.notes.emplace_back(
        "no column is a unique field, by which USER.FIND finds a user; those are named email, "
        "username or unique:...");
  if (words_ > 0 && words_ < numbers_ && !options_.any_ids)
    layout_.notes.push_back(first_word_ + " is taken for an id, though most ids are numbers");
  return options_.times.order == DateOrder::kUnknown ? SettleDateOrder() : Result<void>();
}

void TableFile::LookForUniqueFields() {
  for (const size_t column : layout_.columns.fields) {
    const std::string& name = layout_.columns.names[column];
    std::string meant = Folded(name);
    std::erase_if(meant, [](char c) { return !absl::ascii_isalnum(c); });
    if (meant == "mail" || meant == "emailaddress") meant = "email";
    const bool is_known = meant == "email" || meant == "username";
    has_fields_ = true;
    if (name.starts_with("unique:") || (is_known && name == meant))
      has_unique_field_ = true;
    else if (is_known)
      nearly_unique_.try_emplace(meant, layout_.columns.Describe(column));
  }
}

Result<void> TableFile::SettleDateOrder() {
  const auto first = [this](OrderShown shown) -> const std::string& {
    return first_dates_[static_cast<size_t>(shown)];
  };
  constexpr std::string_view kAdvice = "say it with --dates day-first or --dates month-first";
  const std::string& day = first(OrderShown::kDayFirst);
  const std::string& month = first(OrderShown::kMonthFirst);
  const std::string& dotted = first(OrderShown::kUsuallyDay);
  const std::string& ambiguous = first(OrderShown::kAmbiguous);
  if (day.empty() != month.empty()) {
    options_.times.order = day.empty() ? DateOrder::kMonthFirst : DateOrder::kDayFirst;
    // Dates with dots among those with the month first come from another program.
    if (day.empty() && !dotted.empty())
      layout_.notes.push_back(dotted + " is read with the month first, as other dates have it");
    return {};
  }
  if (!ambiguous.empty())
    return Fail(Code::kInvalid, "{} may have the day or the month first, and {}; {}", ambiguous,
                day.empty() ? "no other date decides it" : "the file has dates of both kinds",
                kAdvice);
  if (!dotted.empty())
    layout_.notes.push_back(dotted + " is read with the day first; --dates month-first changes it");
  return {};
}

Result<void> TableFile::Read(Take take) {
  numbers_ = words_ = 0;
  Row row;
  return ForEachRecord(
      text_, layout_.dialect, layout_.first_line, [&](Record& record) -> Result<bool> {
        if (layout_.is_json ? record.text.starts_with(kReasonColumn) : RepeatsHeader(record))
          return true;
        row.line = record.line;
        row.text = record.text;
        row.fault.clear();
        Result<void> read = layout_.is_json ? ReadJsonRow(record, row) : CheckCells(record);
        if (read && !layout_.is_json) read = ReadRow(record, row);
        if (!read) row.fault = fmt::format("line {}{}", row.line, read.error().message);
        TRY_VOID(take(row));
        return true;
      });
}

/// Files that were joined have their header more than once.
bool TableFile::RepeatsHeader(const Record& record) const {
  const std::vector<std::string>& names = layout_.columns.names;
  const size_t id = layout_.columns.id;
  if (layout_.header_line == 0 || record.cells.size() < names.size() ||
      Trimmed(record.cells[id].text).size() != names[id].size())
    return false;
  for (size_t i = 0; i < names.size(); ++i)
    if (Folded(record.cells[i].text) != Folded(names[i])) return false;
  return true;
}

tl::unexpected<Error> TableFile::Fault(size_t column, std::string_view what) const {
  return Fail(Code::kInvalid, ", {}: {}", layout_.columns.Describe(column), what);
}

Result<void> TableFile::CheckCells(const Record& record) const {
  const std::vector<std::string>& names = layout_.columns.names;
  for (size_t i = 0; i < record.cells.size(); ++i)
    if (record.cells[i].form == Cell::Form::kUnclosed)
      return Fault(
          i, "its quote is not closed, as if the file was cut off; --quotes no takes it for text");
  if (record.cells.size() < names.size())
    return Fault(record.cells.size(), fmt::format("the row ends after {} of {} columns",
                                                  record.cells.size(), names.size()));
  const bool is_valid = !text_.marks().invalid || IsUtf8(record.text);
  for (size_t i = 0; i < record.cells.size(); ++i) {
    const std::string& text = record.cells[i].text;
    if ((i >= names.size() || names[i].empty()) && !Trimmed(text).empty())
      return Fault(i, "there is a value, but the header has no name for it");
    if (!is_valid && !IsUtf8(text))
      return Fault(i, fmt::format("it is not valid {}; try --encoding", text_.encoding()));
  }
  return {};
}

Result<void> TableFile::ReadJsonRow(Record& record, Row& row) {
  Result<JsonRow> json = ParseJsonLine(record.text);
  if (!json) return Fail(Code::kInvalid, ": {}", json.error().message);
  Columns& columns = layout_.columns;
  if (json->is_exported && options_.kind == Kind::kUsers) {
    json_names_.clear();
    columns.names = std::move(json->names);
    columns.id = 0;
    columns.fields.resize(columns.names.size() - 1);
    std::iota(columns.fields.begin(), columns.fields.end(), 1);
  } else if (json_names_.empty() || json->names != json_names_) {
    Result<Columns> read = ReadColumns(json->names, options_);
    if (!read) return Fail(Code::kInvalid, ": {}", read.error().message);
    columns = *std::move(read);
    json_names_ = std::move(json->names);
    LookForUniqueFields();
  }
  record.cells = std::move(json->cells);
  return ReadRow(record, row);
}

Result<void> TableFile::ReadRow(const Record& record, Row& row) {
  const Columns& columns = layout_.columns;
  TRY(row.id, ReadId(record, columns.id));
  if (options_.kind == Kind::kFriends) return ReadPair(record, row);
  row.fields.clear();
  row.absent.clear();
  for (const size_t column : columns.fields) {
    // Most programs write an empty text as they write no value.
    const Cell& cell = record.cells[column];
    if (cell.text.empty() && cell.form != Cell::Form::kExact)
      row.absent.emplace_back(columns.names[column]);
    else
      row.fields.emplace_back(columns.names[column], cell.text);
  }
  return {};
}

Result<std::string_view> TableFile::ReadId(const Record& record, size_t column) {
  const Cell& cell = record.cells[column];
  const bool is_exact = cell.form == Cell::Form::kExact;
  const std::string_view id = is_exact ? cell.text : Trimmed(cell.text);
  if (id.empty()) return Fault(column, "there is no id");
  if (is_exact || options_.any_ids) return id;
  if (const std::string_view doubt = DoubtOfId(id, numbers_ >= words_); !doubt.empty())
    return Fault(column,
                 fmt::format("{} {}; export the ids as text, or take it as it is with --any-ids",
                             Quoted(id), doubt));
  if (std::ranges::all_of(id, [](char c) { return c >= '0' && c <= '9'; }))
    ++numbers_;
  else if (words_++ == 0)
    first_word_ =
        fmt::format("line {}, {}: {}", record.line, layout_.columns.Describe(column), Quoted(id));
  return id;
}

Result<void> TableFile::ReadPair(const Record& record, Row& row) {
  const Columns& columns = layout_.columns;
  TRY(row.other, ReadId(record, columns.other));
  if (row.other == row.id) return Fault(columns.other, "the two users must differ");
  const std::string_view word = KnownValue(record, columns.state);
  const std::optional<State> state = ParseState(word);
  if (!state)
    return Fault(columns.state,
                 Quoted(word) + " is not a state, must be friends, sent or received");
  row.state = *state;
  row.since.reset();
  const std::string_view written = KnownValue(record, columns.since);
  if (written.empty()) return {};
  const Result<ReadTime> time = ParseTime(written, options_.times);
  if (!time)
    return Fault(columns.since, fmt::format("{} {}", Quoted(written), time.error().message));
  row.since = time->unix_ms;
  if (std::string& first = first_dates_[static_cast<size_t>(time->shown)]; first.empty())
    first =
        fmt::format("line {}, {}: {}", row.line, columns.Describe(columns.since), Quoted(written));
  return {};
}

}  // namespace cloakroom::tables
