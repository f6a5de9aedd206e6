#include "client/cli/table/refused_rows.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "client/cli/table/file/row_shape.h"
#include "store/base/text/text_lines.h"
#include "store/base/text/utf8.h"

namespace cloakroom::tables {
namespace {

constexpr uint64_t kToldRowsMax = 20;

/// Whether `path` is a file of refused rows from an earlier import.
bool HasRefusedRows(const std::string& path) {
  struct stat info {};
  if (lstat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return false;
  const FilePtr file(std::fopen(path.c_str(), "r"));
  if (file == nullptr) return false;
  std::string head(kByteOrderMark.size() + kReasonColumn.size(), '\0');
  head.resize(std::fread(head.data(), 1, head.size(), file.get()));
  return head.starts_with(kReasonColumn) ||
         head == std::string(kByteOrderMark).append(kReasonColumn);
}

}  // namespace

RefusedRows::RefusedRows(std::string source, std::string path, std::string_view encoding,
                         const Layout& layout, const Meter& meter)
    : source_(std::move(source)),
      mark_(encoding.empty() ? std::string_view() : kByteOrderMark),
      layout_(layout),
      meter_(meter),
      splitter_(layout.dialect),
      file_(std::move(path)) {}

Result<void> RefusedRows::Add(std::string_view text, std::string_view reason) {
  std::string printable;
  AppendPrintable(printable, reason);
  if (++count_ <= kToldRowsMax) meter_.Say(fmt::format("{}: {}", source_, printable));
  if (path().empty()) return {};
  if (!file_.is_open()) {
    if (const Result<void> opened = file_.Open(); !opened)
      return Fail(Code::kIo, "{}; --refused selects another file", opened.error().message);
    TRY_VOID(file_.Write(mark_));
  }
  if (layout_.is_json) {
    TRY_VOID(file_.Write(fmt::format("{} {}\n", kReasonColumn, printable)));
    return file_.Write(fmt::format("{}\n", text));
  }

  // If the input has a reason column from an earlier import, replace it with the new reason.
  const std::vector<std::string>& names = layout_.columns.names;
  const size_t first = names.front() == kReasonColumn ? 1 : 0;
  const bool is_export = layout_.apostrophes == Apostrophes::kOurs;
  std::string out;
  if (count_ == 1) {
    out = kReasonColumn;
    const Columns& columns = layout_.columns;
    for (size_t i = first; i < names.size(); ++i) {
      std::string name = columns.sources[i].empty() ? "" : columns.FieldOf(i);
      // Keep the names of the two user columns if the input does not say who sent the friend
      // request. Renaming them to "a" and "b" would imply that "a" sent it.
      if (!columns.shows_sender && (i == columns.id || i == columns.other)) name = names[i];
      if (is_export && std::ranges::binary_search(columns.fields, i))
        name = EscapeCell(ColumnOfField(name));
      AppendCsvCell(out += ',', name);
    }
    if (is_export) AppendCsvCell(out += ',', kExportColumn);
    TRY_VOID(file_.Write(out += '\n'));
    out.clear();
  }
  AppendCsvCell(out, printable);
  Record record;
  (void)splitter_.Split(text, /*is_all=*/true, record);
  if (layout_.is_firebase) RestoreFirebaseQuotes(record);
  if (!is_export) UnescapeCells(layout_.apostrophes, record);
  // A row with surplus cells keeps them, so that it is refused again until it is corrected.
  if (record.cells.size() <= layout_.cells_max && record.width <= names.size())
    record.cells.resize(std::min(record.cells.size(), names.size()));
  for (size_t i = first; i < record.cells.size(); ++i)
    AppendCsvCell(out += ',', record.cells[i].text);
  return file_.Write(out += '\n');
}

Result<void> RefusedRows::Close() {
  if (file_.is_open()) return file_.Close();
  if (HasRefusedRows(path())) unlink(path().c_str());
  return {};
}

}  // namespace cloakroom::tables
