#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <optional>
#include <set>
#include <vector>

#include "client/cli/format/dates.h"
#include "client/cli/format/json_text.h"
#include "client/cli/table/commands.h"
#include "client/cli/table/file/columns.h"
#include "client/cli/table/file/sheet_cells.h"
#include "client/cli/table/output_file.h"
#include "client/cli/table/scans.h"
#include "store/base/format.h"
#include "store/base/text/text_lines.h"

namespace cloakroom::tables {
namespace {

constexpr size_t kCsvColumnsMax = 16'384;  // Excel's column limit

/// Whether an import would read `text` back correctly without knowing that the file is a Cloakroom
/// export.
bool IsOrdinary(std::string_view text, bool is_id = false) {
  return text != "NULL" && text.find_first_of("\r\n\x1A") == text.npos &&
         EscapeCell(text, is_id) == text;
}

/// The columns of a CSV export. The kExportColumn marker is added only if the data needs it.
struct Sheet {
  std::vector<std::string> fields;  // the sorted field names of the user records
  bool is_marked = false;

  [[nodiscard]] std::string Header(std::span<const std::string_view> first) const {
    // Excel needs the byte order mark to recognize a CSV file as UTF-8.
    std::string line = fmt::format("{}{}", kByteOrderMark, fmt::join(first, ","));
    for (const std::string& field : fields)
      AppendCsvCell(line += ',', EscapeCell(ColumnOfField(field)));
    if (is_marked) AppendCsvCell(line += ',', kExportColumn);
    return line + '\n';
  }

  /// Writes one CSV line. The first `ids` cells contain user ids.
  Result<void> WriteLine(OutputFile& file, std::span<const std::optional<std::string_view>> cells,
                         size_t ids) const {
    std::string out;
    for (size_t i = 0; i < cells.size(); ++i) {
      if (i > 0) out += ',';
      const std::optional<std::string_view>& cell = cells[i];
      if (!cell) continue;
      if (!is_marked && !IsOrdinary(*cell, i < ids))
        return Fail(Code::kUnavailable,
                    "a value that needs escaping is new since the export began; run it again");
      AppendCsvCell(out, is_marked ? EscapeCell(*cell, i < ids) : *cell);
    }
    out += is_marked ? ",\n" : "\n";
    return file.Write(out);
  }
};

Result<void> WriteJsonLine(OutputFile& file, const std::string& line) {
  return file.is_terminal() ? file.Write(WithPrintableJson(line)) : file.Write(line);
}

Result<Sheet> SheetOfUsers(const Target& target, Meter& meter) {
  meter.Begin("finding the columns");
  Sheet sheet;
  std::set<std::string, std::less<>> names;
  TRY_VOID(ScanUsers(
      target, true, [&](std::string_view id, std::span<const Field> fields) -> Result<void> {
        meter.Count();
        sheet.is_marked = sheet.is_marked || !IsOrdinary(id, /*is_id=*/true);
        for (const auto& [name, value] : fields) {
          if (!names.contains(name)) names.emplace(name);
          sheet.is_marked = sheet.is_marked || !IsOrdinary(value);
        }
        if (names.size() < kCsvColumnsMax) return {};
        return Fail(Code::kOutOfRange, "there are more than {} columns; export without --csv",
                    kCsvColumnsMax);
      }));
  sheet.fields.assign(names.begin(), names.end());
  for (const std::string& name : names) {
    const Result<Columns> read = ReadColumns({"id", name}, {});
    sheet.is_marked |= !read || read->names.back() != name || ColumnOfField(name) != name ||
                       !IsOrdinary(name) || name.find_first_of("@\"") != name.npos;
  }
  return sheet;
}

Result<uint64_t> ExportUsers(const Target& target, bool as_csv, OutputFile& file, Meter& meter) {
  Sheet sheet;
  if (as_csv) {
    TRY(sheet, SheetOfUsers(target, meter));
    TRY_VOID(file.Write(sheet.Header(std::array{std::string_view("id")})));
  }
  const std::vector<std::string>& names = sheet.fields;
  std::vector<std::optional<std::string_view>> cells;
  std::string line;
  meter.Begin("exporting");
  uint64_t count = 0;
  TRY_VOID(ScanUsers(
      target, true, [&](std::string_view id, std::span<const Field> fields) -> Result<void> {
        meter.Count();
        ++count;
        line.clear();
        if (!as_csv) {
          AppendJsonUser(line, id, fields);
          return WriteJsonLine(file, line);
        }
        cells.assign(names.size() + 1, std::nullopt);
        cells[0] = id;
        for (const auto& [name, value] : fields) {
          const auto column = std::lower_bound(names.begin(), names.end(), name);
          if (column == names.end() || *column != name)
            return Fail(Code::kUnavailable,
                        "the field {} is new since the export began; run it again", Quoted(name));
          cells[static_cast<size_t>(column - names.begin()) + 1] = value;
        }
        return sheet.WriteLine(file, cells, 1);
      }));
  return count;
}

Result<uint64_t> ExportFriends(const Target& target, const ExportOptions& options, OutputFile& file,
                               Meter& meter) {
  const bool is_one = options.rows == 1;
  const std::array<std::string_view, 4> names = {is_one ? "small_id" : "user_id",
                                                 is_one ? "big_id" : "friend_id", "state", "since"};
  std::string line;
  Sheet sheet;
  if (options.as_csv) {
    meter.Begin("finding the columns");
    TRY_VOID(ScanFriendRows(target, [&](const ListedRow& row) -> Result<void> {
      meter.Count();
      sheet.is_marked |=
          !IsOrdinary(row.user, /*is_id=*/true) || !IsOrdinary(row.other, /*is_id=*/true);
      return {};
    }));
    TRY_VOID(file.Write(sheet.Header(names)));
  }
  meter.Begin("exporting");
  uint64_t count = 0;
  TRY_VOID(ScanFriendRows(target, [&](const ListedRow& row) -> Result<void> {
    if (is_one && !row.IsAtOwner()) return {};
    meter.Count();
    count += row.IsAtOwner() ? 1 : 0;
    const std::string since = IsoTime(row.since);
    const std::array<std::optional<std::string_view>, 4> cells = {row.user, row.other,
                                                                  NameOf(row.state), since};
    if (options.as_csv) return sheet.WriteLine(file, cells, 2);
    std::array<Field, 4> fields;
    for (size_t i = 0; i < fields.size(); ++i) fields[i] = {names[i], cells[i].value_or("")};
    line.clear();
    AppendJsonLine(line, fields);
    return WriteJsonLine(file, line);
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
  return Outcome{"exported " + Counted(count, kind == Kind::kUsers ? "user" : "friendship") +
                 (file.has_escaped() ? ", with control characters escaped for the terminal" : "")};
}

}  // namespace cloakroom::tables
