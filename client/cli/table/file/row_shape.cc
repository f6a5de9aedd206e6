#include "client/cli/table/file/row_shape.h"

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include <algorithm>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/json_lines.h"
#include "client/cli/table/file/values.h"

namespace cloakroom::tables {
namespace {

// The CSV columns of firebase-tools. It writes no header, and ends each line with a comma. It never
// quotes ids, emails or URLs, and does not double a quote that follows a backslash in claims.
// Versions with fewer than 52 columns quoted a name only if it contained a comma, and did not
// double its quotes. Rows are therefore validated using the columns with a known format.
constexpr size_t kFirebaseEmail = 1;
constexpr size_t kFirebaseVerified = 2;
constexpr size_t kFirebaseName = 5;
constexpr size_t kFirebaseGoogleEmail = 8;
constexpr size_t kFirebaseCreated = 23;
constexpr size_t kFirebaseSignedIn = 24;
constexpr size_t kFirebasePhone = 25;
constexpr size_t kFirebaseDisabled = 26;
constexpr size_t kFirebaseClaims = 27;
constexpr size_t kFirebaseProviderColumns = 4;
constexpr size_t kFirebaseOldCells = 29;
constexpr size_t kFirebaseCellsMax = 53;

std::string_view TextOfCell(const Record& row, size_t column) {
  return column < row.cells.size() ? Stripped(row.cells[column].text) : "";
}

bool IsBoolean(std::string_view text) { return IsAmong(Folded(text), " true false "); }

bool MayBeEmail(std::string_view text) { return text.empty() || text.find('@') != text.npos; }

bool BeginsLikeFirebase(const Record& row) {
  return MayBeEmail(TextOfCell(row, kFirebaseEmail)) &&
         IsBoolean(TextOfCell(row, kFirebaseVerified));
}

/// Returns the first column whose value is impossible in a Firebase export.
std::optional<size_t> WrongFirebaseColumn(const Record& row) {
  const auto text = [&row](size_t column) { return TextOfCell(row, column); };
  if (!BeginsLikeFirebase(row))
    return IsBoolean(text(kFirebaseVerified)) ? kFirebaseEmail : kFirebaseVerified;
  // Detect two stray quotes that have merged the end of one row with the start of a later one.
  for (size_t i = 0; i < row.cells.size(); ++i)
    if (text(i).find('\n') != std::string_view::npos &&
        static_cast<size_t>(std::ranges::count(text(i), ',')) >= kFirebaseCreated)
      return i;
  for (size_t i = kFirebaseGoogleEmail; i < kFirebaseCreated; i += kFirebaseProviderColumns)
    if (!MayBeEmail(text(i))) return i;
  if (text(kFirebaseCreated).empty() && !text(kFirebaseSignedIn).empty()) return kFirebaseCreated;
  for (const size_t i : {kFirebaseCreated, kFirebaseSignedIn})
    if (!std::ranges::all_of(text(i), absl::ascii_isdigit)) return i;
  if (!text(kFirebasePhone).empty() && !text(kFirebasePhone).starts_with('+'))
    return kFirebasePhone;
  if (!text(kFirebaseDisabled).empty() && !IsBoolean(text(kFirebaseDisabled)))
    return kFirebaseDisabled;
  if (!text(kFirebaseClaims).empty() && !IsJson(text(kFirebaseClaims))) return kFirebaseClaims;
  return std::nullopt;
}

/// Returns the cell in which two stray quotes appear to have merged rows. That is assumed if the
/// first and last lines of a multi-line record are each a valid row.
std::optional<size_t> CellWithRows(const Record& record, const Layout& layout) {
  const size_t first_end = record.text.find('\n');
  if (first_end == record.text.npos) return std::nullopt;
  Splitter splitter({.separator = layout.dialect.separator, .quotes = false});
  Record first;
  Record last;
  (void)splitter.Split(record.text, /*is_all=*/true, first);
  (void)splitter.Split(record.text.substr(record.text.rfind('\n') + 1), /*is_all=*/true, last);
  const size_t id = layout.columns.id;
  if (record.cells.size() < 2 || first.cells.size() != record.cells.size() ||
      last.cells.size() != record.cells.size() ||
      LooksLikeId(first.cells[id].text) != LooksLikeId(last.cells[id].text))
    return std::nullopt;
  for (size_t i = 0; i < record.cells.size(); ++i)
    if (record.cells[i].form == Cell::Form::kQuoted &&
        record.cells[i].text.find('\n') != std::string::npos)
      return i;
  return std::nullopt;
}

std::optional<Misfit> FindMisfitOfAnyWriter(const Record& record, const Layout& layout) {
  const std::vector<std::string>& names = layout.columns.sources;
  const size_t cells = record.cells.size();
  for (size_t i = 0; i < cells; ++i)
    if (record.cells[i].form == Cell::Form::kUnclosed)
      return Misfit{
          i, "its quote is not closed, as if the file was truncated; --quotes no reads it as text"};
  if (cells < names.size())
    return Misfit{cells, fmt::format("the row ends after {} of {} columns", cells, names.size())};
  for (size_t i = 0; i < cells; ++i)
    if ((i >= names.size() || names[i].empty()) && !TextOfCell(record, i).empty())
      return Misfit{i, "there is a value, but the header has no name for it"};
  if (cells > layout.cells_max)
    return Misfit{layout.cells_max,
                  fmt::format("the row has {} cells instead of {}, as if a value contained the "
                              "separator",
                              cells, layout.cells_max)};
  constexpr std::string_view kAdvice = "as if this value contained a line break; export as CSV";
  if (record.precedes_fragment)
    return Misfit{names.size() - 1, fmt::format("the next line is not a row, {}", kAdvice)};
  if (record.follows_fragment && layout.columns.id > 0)
    return Misfit{0, fmt::format("the previous line is not a row, {}", kAdvice)};
  if (const auto column =
          layout.may_have_stray_quotes ? CellWithRows(record, layout) : std::nullopt)
    return Misfit{*column,
                  "its quotes seem to enclose other rows; --quotes no reads them as text, and "
                  "--quotes yes as one cell"};
  return std::nullopt;
}

}  // namespace

std::optional<Misfit> FindMisfit(const Record& record, const Layout& layout) {
  std::optional<Misfit> misfit = FindMisfitOfAnyWriter(record, layout);
  if (!layout.is_firebase) return misfit;
  if (const auto column = misfit ? std::nullopt : WrongFirebaseColumn(record))
    misfit = {*column, Quoted(TextOfCell(record, *column)) + " does not fit the column"};
  if (misfit) misfit->what += ". Firebase's CSV cannot hold every value; export as JSON";
  return misfit;
}

size_t CellsOfFirebase(std::span<const Record> records) {
  // The first row may be cut short by a line break in the user's name.
  if (records.empty() || records[0].cells.size() <= kFirebaseName ||
      !BeginsLikeFirebase(records[0]))
    return 0;
  size_t cells = 0;
  for (const Record& row : records) {
    const size_t count = row.cells.size();
    const bool is_old = count >= kFirebaseCreated && count <= kFirebaseOldCells;
    const bool is_new = count == kFirebaseCellsMax || count == kFirebaseCellsMax - 1;
    if ((is_old || is_new) && !WrongFirebaseColumn(row)) cells = std::max(cells, count);
  }
  if (cells > 0 || records[0].cells.size() < kFirebaseCreated) return cells;
  return records[0].cells.size() < kFirebaseCellsMax ? kFirebaseOldCells : kFirebaseCellsMax;
}

std::vector<std::string> NamesOfFirebase(size_t cells) {
  std::vector<std::string> names = {"localId", "email",       "emailVerified", "passwordHash",
                                    "salt",    "displayName", "photoUrl"};
  const auto add_providers = [&names](std::initializer_list<const char*> providers) {
    for (const char* const provider : providers)
      for (const char* const part : {"rawId", "email", "displayName", "photoUrl"})
        names.push_back(fmt::format("{}.{}", provider, part));
  };
  add_providers({"google", "facebook", "twitter", "github"});
  names.insert(names.end(),
               {"createdAt", "lastSignedInAt", "phoneNumber", "disabled", "customAttributes"});
  if (cells > kFirebaseOldCells)
    add_providers({"apple", "microsoft", "gamecenter", "playgames", "linkedin", "yahoo"});
  names.resize(std::min(names.size(), cells));
  return names;
}

void RestoreFirebaseQuotes(Record& record) {
  // Firebase never quotes ids, so a quoted id means that another program has rewritten the file.
  if (record.cells.size() > kFirebaseOldCells || record.cells[0].form == Cell::Form::kQuoted)
    return;
  for (size_t i = kFirebaseName; i < std::min(record.cells.size(), kFirebaseCreated);
       i += kFirebaseProviderColumns) {
    Cell& name = record.cells[i];
    if (name.form == Cell::Form::kQuoted && name.text.find_first_of(",\"\r\n") == name.text.npos)
      name.text = '"' + name.text + '"';
  }
}

}  // namespace cloakroom::tables
