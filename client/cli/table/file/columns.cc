#include "client/cli/table/file/columns.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/friend_columns.h"
#include "client/cli/table/file/sheet_cells.h"
#include "client/cli/table/file/splitter.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

constexpr std::string_view kFieldPrefix = "field:";

/// Converts a column header to a field name. Names and prefixes that make a field unique are always
/// lowercased.
std::string NameOfColumn(std::string_view written, bool keeps_case) {
  constexpr std::string_view kUnique = "unique:";
  std::string folded = Folded(written);
  if (!keeps_case || IsAmong(folded, " id email username ")) return folded;
  std::string name(Stripped(written));
  if (folded.starts_with(kUnique)) name.replace(0, kUnique.size(), kUnique);
  return name;
}

size_t IndexOfName(const std::vector<std::string>& names, std::string_view name) {
  const auto found = std::ranges::find(names, name);
  return found == names.end() ? Columns::kNone : static_cast<size_t>(found - names.begin());
}

/// Renames columns according to --map, and returns which columns were renamed.
std::vector<bool> ApplyMappings(const FileOptions& options, Writer writer, Columns& columns) {
  std::vector<bool> is_mapped(columns.names.size());
  const bool was_refused = IndexOfName(columns.sources, kReasonColumn) == 0;
  for (size_t m = 0; m < options.map.size(); ++m) {
    const auto& [source, written] = options.map[m];
    const std::string field = options.kind == Kind::kFriends
                                  ? std::string(FriendField(written))
                                  : NameOfColumn(written, /*keeps_case=*/true);
    size_t column = IndexOfName(columns.sources, source);
    for (size_t i = 0;
         column == Columns::kNone && writer != Writer::kExport && i < is_mapped.size(); ++i)
      if (!is_mapped[i] && Folded(columns.sources[i]) == Folded(source)) column = i;
    // A file of rows that an earlier import refused already has the column names that --map gives.
    const bool is_done = was_refused && IndexOfName(columns.sources, field) != Columns::kNone;
    if (is_done || column != Columns::kNone) columns.used_mappings.push_back(m);
    const bool is_replaced = std::ranges::count(options.map, source, &Mapping::field) > 0;
    if (column == Columns::kNone || (is_done && (field != "-" || is_replaced))) continue;
    columns.names[column] = field;
    is_mapped[column] = true;
  }
  return is_mapped;
}

/// If there is no `id` or `email` column, tries the names used by Auth0, Firebase, Django and
/// Clerk.
Result<void> ApplyServiceNames(const std::vector<bool>& is_mapped, Writer writer,
                               Columns& columns) {
  std::vector<std::string>& names = columns.names;
  std::vector<size_t> ids;
  bool has_email = IndexOfName(names, "email") != Columns::kNone;
  for (size_t i = 0; i < names.size(); ++i) {
    if (is_mapped[i]) continue;
    if (names[i] == "primary_email_address" && !std::exchange(has_email, true)) names[i] = "email";
    if (IsAmong(Squeezed(names[i]),
                writer == Writer::kDjango ? " pk " : " userid localid pk id uid uuid "))
      ids.push_back(i);
  }
  if (ids.empty() || IndexOfName(names, "id") != Columns::kNone) return {};
  if (ids.size() > 1 ||
      !IsAmong(Folded(names[ids[0]]), writer == Writer::kDjango ? " pk " : " user_id localid "))
    return Fail(ids.size() > 1 ? Code::kInvalid : Code::kNotFound,
                "cannot identify the id column; specify it, for example with {}",
                MapOption(columns.sources[ids[0]], "id"));
  names[ids[0]] = "id";
  columns.is_id_inferred = true;
  return {};
}

}  // namespace

std::string Columns::Describe(size_t column) const {
  std::string text = fmt::format("column {}", column + 1);
  if (column >= names.size() || names[column].empty()) return text;
  text += " (";
  AppendPrintable(text, std::string_view(names[column]).substr(0, 64));
  return text + ")";
}

std::string Columns::FieldOf(size_t column) const {
  if (column == id) return other == kNone ? "id" : "a";
  if (column == other) return "b";
  if (column == state) return "state";
  if (column == since) return "since";
  return std::ranges::binary_search(fields, column) ? names[column] : "-";
}

std::string Quoted(std::string_view text) {
  constexpr size_t kShownBytes = 64;
  std::string quoted = "'";
  AppendPrintable(quoted, text.substr(0, kShownBytes));
  return quoted + (text.size() > kShownBytes ? "...'" : "'");
}

std::string Squeezed(std::string_view name) {
  std::string squeezed;
  for (const char c : name)
    if (absl::ascii_isalnum(c)) squeezed += absl::ascii_tolower(c);
  return squeezed;
}

bool IsAmong(std::string_view word, std::string_view list) {
  if (word.empty() || word.find(' ') != word.npos) return false;
  for (size_t at = list.find(word); at != list.npos; at = list.find(word, at + 1))
    if (list[at - 1] == ' ' && list[at + word.size()] == ' ') return true;
  return false;
}

std::string MapOption(std::string_view source, std::string_view field) {
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; };
  return fmt::format("--map {}={}",
                     std::ranges::all_of(source, is_plain) ? std::string(source) : Quoted(source),
                     field);
}

std::string ColumnOfField(std::string_view field) {
  const bool is_reserved = Stripped(field).empty() || field == "id" || field == "-" ||
                           field == kReasonColumn || field == kExportColumn ||
                           field.starts_with(kFieldPrefix);
  return std::string(is_reserved ? kFieldPrefix : "").append(field);
}

Result<Columns> ReadColumns(std::vector<std::string> names, const FileOptions& options,
                            Writer writer) {
  Columns columns;
  const bool of_users = options.kind == Kind::kUsers;
  const bool is_exact = of_users && writer == Writer::kExport;
  const bool keeps_case =
      of_users && (options.keeps_case || IndexOfName(names, kReasonColumn) == 0);
  while (!names.empty() && Stripped(names.back()).empty()) names.pop_back();
  for (const std::string& name : names)
    columns.names.push_back(is_exact ? name : NameOfColumn(name, keeps_case));
  columns.sources = std::move(names);
  const std::vector<bool> is_mapped = ApplyMappings(options, writer, columns);
  if (of_users && !is_exact) TRY_VOID(ApplyServiceNames(is_mapped, writer, columns));
  std::vector<size_t> named;
  for (size_t i = 0; i < columns.names.size(); ++i) {
    const std::string& name = columns.names[i];
    if (!name.empty() && name != "-" && name != kReasonColumn) named.push_back(i);
  }
  // Report duplicate column names before an error in assigning the columns, because the duplicates
  // may be its cause.
  Result<void> assigned;
  if (!of_users) {
    assigned = AssignFriendColumns(named, columns);
    if (!assigned && assigned.error().code == Code::kNotFound) TRY_VOID(assigned);
  } else {
    for (const size_t i : named)
      if (columns.names[i] == "id")
        columns.id = i;
      else
        columns.fields.push_back(i);
    if (columns.id == Columns::kNone && writer == Writer::kDjango)
      return Fail(Code::kNotFound,
                  "there is no `pk`, by which sessions name their user; run dumpdata again without "
                  "--natural-primary");
    if (columns.id == Columns::kNone)
      return Fail(Code::kNotFound, "there must be a column `id`; name it with --map COLUMN=id");
  }
  std::map<std::string_view, size_t> seen;
  for (const size_t i : named) {
    if (!is_exact && !IsUtf8(columns.names[i]))
      return Fail(Code::kInvalid, "the name of column {} is not UTF-8", i + 1);
    if (const auto [first, is_new] = seen.emplace(columns.names[i], i); !is_new)
      return Fail(Code::kInvalid,
                  "{} has the name of column {}; rename one, or leave it out with {}",
                  columns.Describe(i), first->second + 1,
                  MapOption(columns.sources[is_mapped[i] ? first->second : i], "-"));
  }
  TRY_VOID(assigned);
  for (std::string& name : columns.names)
    if (is_exact && name.starts_with(kFieldPrefix)) name.erase(0, kFieldPrefix.size());
  return columns;
}

}  // namespace cloakroom::tables
