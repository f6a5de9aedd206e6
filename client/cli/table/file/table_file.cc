#include "client/cli/table/file/table_file.h"

#include <algorithm>
#include <utility>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/friend_columns.h"
#include "client/cli/table/file/records.h"
#include "client/cli/table/file/row_shape.h"
#include "store/base/text/utf8.h"
#include "store/rows/user_row.h"

namespace cloakroom::tables {
namespace {

/// Returns the text of a state or time cell, or "" for placeholders such as NULL and 0000-00-00,
/// which are never valid values.
std::string_view KnownValue(const Record& record, size_t column) {
  if (column == Columns::kNone) return "";
  const std::string_view text = Stripped(record.cells[column].text);
  return text == "NULL" || text == "null" || text.starts_with("0000-00-00") ? "" : text;
}

}  // namespace

TableFile::TableFile(TextFile text, FileOptions options, Layout layout)
    : text_(std::move(text)), options_(std::move(options)), layout_(std::move(layout)) {}

Result<TableFile> TableFile::Open(TextFile text, FileOptions options) {
  TRY(Layout layout, FindHeader(text, options));
  TRY_VOID(SettleDialect(text, options, layout));
  return TableFile(std::move(text), std::move(options), std::move(layout));
}

Result<void> TableFile::Check(Take take) {
  RecordColumns();
  TRY_VOID(Read([&](const Row& row) {
    if (row.fault.empty()) RecordValues(row);
    return take(row);
  }));
  for (size_t i = 0; i < options_.map.size() && !sources_.empty(); ++i)
    if (!used_mappings_.contains(i))
      return Fail(Code::kInvalid, "{}: there is no such column among {}",
                  MapOption(options_.map[i].source, options_.map[i].field), mapping_);
  if (has_rows_) AddRemarks();
  TRY_VOID(SettleMissingStates());
  return options_.times.order == DateOrder::kUnknown ? SettleDateOrder() : Result<void>();
}

bool TableFile::MayMisreadOldExport() const {
  const Columns& columns = layout_.columns;
  if (options_.is_old_export.has_value() || !text_.has_byte_order_mark() ||
      layout_.header_line != 1 || layout_.is_plain_csv || layout_.has_crlf ||
      layout_.dialect.separator != ',' || columns.sources.front() != "id" ||
      !std::is_sorted(columns.sources.begin() + 1, columns.sources.end()))
    return false;
  return !first_apostrophe_.empty() || (options_.map.empty() && columns.sources != columns.names);
}

void TableFile::RecordColumns() {
  constexpr size_t kShownColumnsMax = 200;
  const Columns& columns = layout_.columns;
  used_mappings_.insert(columns.used_mappings.begin(), columns.used_mappings.end());
  for (size_t i = 0; i < columns.names.size() && sources_.size() < kShownColumnsMax; ++i) {
    const std::string& source = columns.sources[i];
    if (source.empty() || source == kReasonColumn || !sources_.insert(source).second) continue;
    const std::string field = columns.FieldOf(i);
    if (!mapping_.empty()) mapping_ += ", ";
    AppendPrintable(mapping_, source);
    AppendPrintable(mapping_, field == "-" ? " is left out" : " -> " + field);
    if (sources_.size() == kShownColumnsMax) mapping_ += ", ...";
    std::string meant = Squeezed(field);
    if (meant.ends_with("mail") || meant.ends_with("mailaddress")) meant = "email";
    if (meant == "login" || meant == "userlogin") meant = "username";
    if (IsAmong(meant, " email username ") && field != meant && !field.starts_with("unique:"))
      nearly_unique_.try_emplace(
          meant, fmt::format("{} is not a unique field; to make it one, name it {} with {}",
                             columns.Describe(i), meant, MapOption(source, meant)));
  }
}

void TableFile::RecordValues(const Row& row) {
  has_rows_ = true;
  has_since_ |= row.since.has_value();
  for (const auto& [name, value] : row.fields) {
    has_email_ = has_email_ || (name == "email" && !Stripped(value).empty());
    has_username_ = has_username_ || (name == "username" && !Stripped(value).empty());
    if (IsEscapedFormula(value) && first_apostrophe_.empty())
      first_apostrophe_ = fmt::format(
          "line {}: the apostrophe that begins {} is kept; for an export of version 0.2.0, use "
          "--old-export yes",
          row.line, Quoted(name));
  }
}

void TableFile::AddRemarks() {
  const auto warn = [this](bool applies, std::string_view text) {
    if (applies) layout_.remarks.emplace_back(text);
  };
  for (const auto& [meant, text] : nearly_unique_)
    warn(meant == "email" ? !has_email_ : !has_username_, text);
  warn(options_.kind == Kind::kUsers && !has_email_ && !has_username_,
       "no column is a unique field with emails or usernames, so nobody can be found by them; name "
       "one with --map COLUMN=email or --map COLUMN=username");
  warn(!first_apostrophe_.empty() && !layout_.is_json && !layout_.is_plain_csv, first_apostrophe_);
  warn(words_ > 0 && words_ < numbers_ && !options_.any_ids,
       first_word_ + " is read as an id, though most ids are numbers");
  const TimeOptions& times = options_.times;
  warn(options_.kind == Kind::kFriends && !has_since_ &&
           (times.order != DateOrder::kUnknown || times.unit != TimeUnit::kBySize ||
            times.zone != absl::UTCTimeZone()),
       "no row has a time, so --dates, --time-unit and --zone have no effect");
}

/// Decides how to import rows that have no state. Mistaking a pending request for a friendship
/// would expose private data to someone who was never accepted.
Result<void> TableFile::SettleMissingStates() {
  if (options_.default_state && first_stateless_line_ == 0 && has_rows_)
    layout_.remarks.emplace_back("no row lacks a state, so --default-state has no effect");
  if (options_.default_state || first_stateless_line_ == 0) return {};
  std::string doubt = has_stated_friends_ ? "other rows say that they are friendships" : "";
  std::vector<std::string_view> names(sources_.begin(), sources_.end());
  names.insert(names.end(), {layout_.model, options_.name});
  if (const auto found = std::ranges::find_if(names, SuggestsRequests); found != names.end())
    doubt = fmt::format("the name {} suggests requests", Quoted(*found));
  if (!doubt.empty())
    return Fail(Code::kInvalid,
                "line {} has no state, and {}; specify what such rows are with --default-state "
                "sent or --default-state friends",
                first_stateless_line_, doubt);
  layout_.remarks.push_back(
      fmt::format("rows without a state, such as line {}, are read as accepted friendships; for "
                  "open requests, use --default-state sent",
                  first_stateless_line_));
  return {};
}

Result<void> TableFile::SettleDateOrder() {
  const auto first = [this](OrderShown shown) -> const std::string& {
    return first_dates_[static_cast<size_t>(shown)];
  };
  constexpr std::string_view kAdvice = "specify it with --dates day-first or --dates month-first";
  const std::string& day = first(OrderShown::kDayFirst);
  const std::string& month = first(OrderShown::kMonthFirst);
  const std::string& dotted = first(OrderShown::kUsuallyDay);
  const std::string& ambiguous = first(OrderShown::kAmbiguous);
  if (day.empty() != month.empty()) {
    options_.times.order = day.empty() ? DateOrder::kMonthFirst : DateOrder::kDayFirst;
    // Warn about dotted dates in a month-first file, because they probably come from a different
    // program.
    if (day.empty() && !dotted.empty())
      layout_.remarks.push_back(dotted + " is read with the month first, as other dates have it");
    return {};
  }
  if (!ambiguous.empty())
    return Fail(Code::kInvalid, "{} may have the day or the month first, and {}; {}", ambiguous,
                day.empty() ? "no other date decides it" : "the file has dates of both kinds",
                kAdvice);
  if (!dotted.empty())
    layout_.remarks.push_back(dotted +
                              " is read with the day first; --dates month-first changes it");
  return {};
}

Result<void> TableFile::Read(Take take) {
  numbers_ = words_ = 0;
  Row row;
  return ForEachRecord(
      text_, layout_.dialect, layout_.first_line, [&](Record& record) -> Result<bool> {
        const Result<bool> is_row = layout_.is_json ? ReadJsonCells(record) : ReadCells(record);
        if (is_row && !*is_row) return true;
        row.line = record.line;
        ++row.number;
        row.text = record.text;
        row.fault.clear();
        const Result<void> read =
            is_row ? ReadRow(record, row) : tl::make_unexpected(is_row.error());
        if (!read)
          row.fault =
              fmt::format("line {}{}{}", row.line,
                          layout_.dialect.json_depth ? fmt::format(", row {}", row.number) : "",
                          read.error().message);
        if (is_ambiguous_) return Fail(Code::kInvalid, "{}", row.fault);
        TRY_VOID(take(row));
        return true;
      });
}

/// Whether a record repeats the header, as happens in concatenated files.
bool TableFile::RepeatsHeader(const Record& record) const {
  const std::vector<std::string>& names = layout_.columns.sources;
  if (layout_.header_line == 0 || record.cells.size() < names.size()) return false;
  for (size_t i = 0; i < names.size(); ++i)
    if (Stripped(record.cells[i].text).size() != names[i].size() ||
        Folded(record.cells[i].text) != Folded(names[i]))
      return false;
  return true;
}

tl::unexpected<Error> TableFile::Fault(size_t column, std::string_view what) const {
  return Fail(Code::kInvalid, ", {}: {}", layout_.columns.Describe(column), what);
}

Result<bool> TableFile::ReadCells(Record& record) {
  if (RepeatsHeader(record)) return false;
  if (const auto misfit = FindMisfit(record, layout_)) return Fault(misfit->column, misfit->what);
  if (layout_.is_firebase) RestoreFirebaseQuotes(record);
  UnescapeCells(layout_.apostrophes, record);
  return true;
}

Result<bool> TableFile::ReadJsonCells(Record& record) {
  if (record.text.starts_with(kReasonColumn)) return false;
  Result<JsonRow> json =
      ParseJsonLine(record.text, options_.map, layout_.dialect.json_depth == size_t{1});
  if (!json) return Fail(Code::kInvalid, ": {}", json.error().message);
  if (json->model.empty() != layout_.model.empty())
    return Fail(Code::kInvalid, ": the file mixes Django's objects with others");
  if (json->model != layout_.model) return false;
  if (json_names_.empty() || json->names != json_names_ || json->writer != json_writer_) {
    Result<Columns> read = ReadColumns(json->names, options_, json->writer);
    if (!read) {
      is_ambiguous_ = read.error().code == Code::kInvalid;
      return Fail(Code::kInvalid, ": {}", read.error().message);
    }
    // All JSON rows must take their id from the same member, even if a row lacks that member.
    if (!json_names_.empty() && read->is_id_inferred != layout_.columns.is_id_inferred) {
      is_ambiguous_ = !read->is_id_inferred;
      return Fail(Code::kInvalid, ": its id would be {}, but earlier rows have {}; --map decides",
                  Quoted(read->sources[read->id]), Quoted(json_names_[layout_.columns.id]));
    }
    layout_.columns = *std::move(read);
    json_names_ = std::move(json->names);
    json_writer_ = json->writer;
    RecordColumns();
  }
  record.cells = std::move(json->cells);
  return true;
}

Result<void> TableFile::ReadRow(const Record& record, Row& row) {
  const Columns& columns = layout_.columns;
  TRY(row.id, ReadId(record, columns.id));
  if (options_.kind == Kind::kFriends) return ReadPair(record, row);
  row.fields.clear();
  row.absent.clear();
  for (const size_t column : columns.fields) {
    // Treat an empty cell as missing, because most programs write both the same way.
    const Cell& cell = record.cells[column];
    if (cell.text.empty() && cell.form != Cell::Form::kExact)
      row.absent.emplace_back(columns.names[column]);
    else
      row.fields.emplace_back(columns.names[column], cell.text);
  }
  // Ignore absent fields whose names are too long to be stored. Otherwise a huge header would add
  // to the cost of every row.
  std::erase_if(row.absent, [](std::string_view name) { return name.size() > kUserRowBytesMax; });
  size_t bytes = 0;
  for (const auto& [name, value] : row.fields) bytes += name.size() + value.size();
  if (bytes > kUserRowBytesMax)
    return Fail(Code::kInvalid, ": TOOBIG its fields have {} bytes, the limit is {}", bytes,
                kUserRowBytesMax);
  return {};
}

Result<std::string_view> TableFile::ReadId(const Record& record, size_t column) {
  const Cell& cell = record.cells[column];
  const bool is_exact = cell.form == Cell::Form::kExact;
  const std::string_view id = is_exact ? cell.text : Stripped(cell.text);
  if (id.empty()) return Fault(column, "there is no id");
  if (layout_.is_json && !is_exact && (id.starts_with('{') || id.starts_with('[')) &&
      !options_.any_ids)
    return Fault(
        column,
        json_writer_ == Writer::kDjango && id.starts_with('[')
            ? "a list is not an id; if it is a natural key, run dumpdata again without "
              "--natural-foreign"
            : "an object or array is not an id; --map takes paths such as user.id or user.0");
  if (is_exact || options_.any_ids) return id;
  if (const std::string_view doubt = WhyIdLooksDamaged(id, numbers_ >= words_); !doubt.empty())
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
  for (const size_t column : columns.unknown) {
    const std::string_view value = KnownValue(record, column);
    is_ambiguous_ = value == row.id || value == row.other || MayChangeFriendship(value);
    if (is_ambiguous_) return Fault(column, Quoted(value) + " " + UnknownColumnAdvice(columns));
  }
  const std::string_view word = KnownValue(record, columns.state);
  const std::optional<State> state =
      word.empty() ? options_.default_state.value_or(State::kFriends) : ParseState(word);
  if (!state)
    return Fault(columns.state,
                 Quoted(word) + " is not a state, must be friends, sent or received");
  if (*state != State::kFriends && !columns.shows_sender && Folded(word) != NameOf(*state)) {
    is_ambiguous_ = true;
    return Fault(word.empty() ? columns.id : columns.state,
                 fmt::format("the sender of this request is unknown; specify it with {} or {}",
                             MapOption(columns.sources[columns.id], "a"),
                             MapOption(columns.sources[columns.other], "a")));
  }
  row.state = *state;
  if (word.empty() && first_stateless_line_ == 0) first_stateless_line_ = row.line;
  has_stated_friends_ |= !word.empty() && row.state == State::kFriends;
  row.since.reset();
  const std::string_view written = KnownValue(record, columns.since);
  if (written.empty()) return {};
  const Result<ParsedTime> time = ParseTime(written, options_.times);
  if (!time)
    return Fault(columns.since, fmt::format("{} {}", Quoted(written), time.error().message));
  row.since = time->unix_ms;
  if (std::string& first = first_dates_[static_cast<size_t>(time->shown)]; first.empty())
    first =
        fmt::format("line {}, {}: {}", row.line, columns.Describe(columns.since), Quoted(written));
  return {};
}

}  // namespace cloakroom::tables
