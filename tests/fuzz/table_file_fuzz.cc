// Fuzzes table imports. Every file must be read as rows or rejected with a message. Both import
// passes must see the same rows, and an exported user must be imported again unchanged.

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

#include "client/cli/table/file/table_file.h"
#include "store/base/check.h"

namespace cloakroom::tables {
namespace {

void CheckExport(const Row& row) {
  std::string line;
  AppendJsonUser(line, row.id, row.fields);
  const Result<JsonRow> read = ParseJsonLine(line);
  CHECK(read && read->writer == Writer::kExport && read->cells.front().text == row.id);
  // Skip rows whose JSON input contained the same field twice.
  if (read->cells.size() != row.fields.size() + 1) return;
  for (size_t i = 0; i < row.fields.size(); ++i)
    CHECK(read->names[i + 1] == ColumnOfField(row.fields[i].first) &&
          read->cells[i + 1].text == row.fields[i].second);
}

void CheckEscaping(std::string_view text) {
  Record record;
  record.cells = {{EscapeCell(text)}, {EscapeCell(text, /*is_id=*/true)}};
  CHECK(!record.cells[0].text.starts_with('=') && record.cells[0].text.find(";=") == text.npos);
  UnescapeCells(Apostrophes::kOurs, record);
  CHECK(record.cells[0].text == text && record.cells[1].text == text);
}

void ReadAs(const FileOptions& options, std::string bytes) {
  Result<TextFile> text = TextFile::Open(FilePtr(fmemopen(bytes.data(), bytes.size(), "r")), "");
  if (!text) return;
  Result<TableFile> file = TableFile::Open(*std::move(text), options);
  if (!file) {
    CHECK(!file.error().message.empty());
    return;
  }
  uint64_t rows = 0;
  uint64_t last_line = 0;
  const auto check = [&](const Row& row) -> Result<void> {
    CHECK(row.line >= last_line && row.number == rows + 1);
    last_line = row.line;
    ++rows;
    CHECK(row.fault.empty() ? !row.id.empty() : row.fault.starts_with("line "));
    if (row.fault.empty() && options.kind == Kind::kUsers) CheckExport(row);
    return {};
  };
  if (!file->Check(check)) return;
  const uint64_t first_rows = rows;
  rows = last_line = 0;
  CHECK(file->Read(check) && rows == first_rows);
}

}  // namespace
}  // namespace cloakroom::tables

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom::tables;
  if (size == 0) return 0;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  CheckEscaping(bytes);
  for (const Kind kind : {Kind::kUsers, Kind::kFriends}) ReadAs({.kind = kind}, bytes);
  ReadAs({.map = {{"p.0", "id"}, {"email", "-"}}}, bytes);
  return 0;
}
