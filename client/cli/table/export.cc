#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "client/cli/table/columns.h"
#include "client/cli/table/commands.h"
#include "client/cli/table/dates.h"
#include "client/cli/table/output_file.h"
#include "client/cli/table/scans.h"
#include "store/base/number.h"

namespace cloakroom::tables {
namespace {

constexpr size_t kCsvColumnsMax = 16'384;  // as in Excel
// Without the byte order mark, Excel does not take the file for UTF-8.
constexpr std::string_view kCsvStart = "\xEF\xBB\xBF";

/// Appends a line of CSV. An apostrophe keeps a spreadsheet from taking a cell for a formula.
void AppendSheetLine(std::string& out, std::span<const std::string_view> cells) {
  for (const std::string_view& cell : cells) {
    if (&cell != cells.data()) out += ',';
    int64_t number = 0;
    const bool may_compute =
        Trimmed(cell).find_first_of("=+-@") == 0 || cell.find_first_of("\t\r") == 0;
    if (may_compute && !ParseInteger(cell, number))
      AppendCsvCell(out, fmt::format("'{}", cell));
    else
      AppendCsvCell(out, cell);
  }
  out += '\n';
}

/// The names of all fields that users have, in order.
Result<std::vector<std::string>> NamesOfFields(const Target& target, Meter& meter) {
  meter.Begin("finding the columns");
  std::set<std::string, std::less<>> names;
  TRY_VOID(ScanUsers(target, true, [&](auto /*id*/, std::span<const Field> fields) -> Result<void> {
    meter.Count();
    for (const Field& field : fields)
      if (!names.contains(field.first)) names.emplace(field.first);
    if (names.size() < kCsvColumnsMax) return {};
    return Fail(Code::kOutOfRange, "there are more than {} columns; export without --csv",
                kCsvColumnsMax);
  }));
  return std::vector<std::string>(names.begin(), names.end());
}

Result<uint64_t> ExportUsers(const Target& target, bool as_csv, OutputFile& file, Meter& meter) {
  std::vector<std::string> names;
  std::vector<std::string_view> cells = {"id"};
  std::string line;
  if (as_csv) {
    TRY(names, NamesOfFields(target, meter));
    for (const std::string& name : names)
      cells.push_back(name == "id" ? "field:id" : std::string_view(name));
    AppendSheetLine(line = kCsvStart, cells);
    TRY_VOID(file.Write(line));
  }
  meter.Begin("exporting");
  uint64_t count = 0;
  TRY_VOID(ScanUsers(
      target, true, [&](std::string_view id, std::span<const Field> fields) -> Result<void> {
        meter.Count();
        ++count;
        line.clear();
        if (!as_csv) {
          AppendJsonUser(line, id, fields);
          return file.Write(line);
        }
        std::ranges::fill(cells, "");
        cells[0] = id;
        for (const auto& [name, value] : fields) {
          const auto column = std::lower_bound(names.begin(), names.end(), name);
          if (column == names.end() || *column != name)
            return Fail(Code::kUnavailable,
                        "the field {} is new since the export began; run it again", Quoted(name));
          cells[static_cast<size_t>(column - names.begin()) + 1] = value;
        }
        AppendSheetLine(line, cells);
        return file.Write(line);
      }));
  return count;
}

Result<uint64_t> ExportFriends(const Target& target, const ExportOptions& options, OutputFile& file,
                               Meter& meter) {
  const bool is_one = options.rows == 1;
  const std::array<std::string_view, 4> names = {is_one ? "small_id" : "user_id",
                                                 is_one ? "big_id" : "friend_id", "state", "since"};
  std::string line;
  if (options.as_csv) {
    AppendSheetLine(line = kCsvStart, names);
    TRY_VOID(file.Write(line));
  }
  meter.Begin("exporting");
  uint64_t count = 0;
  TRY_VOID(ScanFriendRows(target, [&](const ListedRow& row) -> Result<void> {
    if (is_one && !row.IsAtHome()) return {};
    meter.Count();
    count += row.IsAtHome() ? 1 : 0;
    const std::string since = IsoTime(row.since);
    const std::array<std::string_view, 4> cells = {row.user, row.other, NameOf(row.state), since};
    std::array<Field, 4> fields;
    for (size_t i = 0; i < fields.size(); ++i) fields[i] = {names[i], cells[i]};
    line.clear();
    if (options.as_csv)
      AppendSheetLine(line, cells);
    else
      AppendJsonLine(line, fields);
    return file.Write(line);
  }));
  return count;
}

}  // namespace

Result<Outcome> Export(const Target& target, Kind kind, const ExportOptions& options,
                       Meter& meter) {
  OutputFile file(options.path);
  TRY_VOID(file.Open());
  TRY(const uint64_t count, kind == Kind::kUsers ? ExportUsers(target, options.as_csv, file, meter)
                                                 : ExportFriends(target, options, file, meter));
  TRY_VOID(file.Close());
  return Outcome{"exported " + Counted(count, kind == Kind::kUsers ? "user" : "friendship")};
}

}  // namespace cloakroom::tables
