#include "client/cli/table/records.h"

#include <algorithm>

namespace cloakroom::tables {
namespace {

constexpr size_t kRecordBytesMax = size_t{8} << 20;

uint64_t LineEndsIn(std::string_view text, bool cr_ends_line) {
  if (text.find('\n') == text.npos && text.find('\r') == text.npos) return 0;
  uint64_t count = 0;
  for (size_t i = 0; i < text.size(); ++i)
    if (text[i] == '\n' || (cr_ends_line && text[i] == '\r' && text.substr(i + 1, 1) != "\n"))
      ++count;
  return count;
}

/// Whether a record is blank, or one of the marks with which psql and DOS end their data.
bool SaysNothing(const Record& record) {
  return record.Width() == 0 || record.text == "\\." || record.text == "\x1A";
}

}  // namespace

Result<void> ForEachRecord(TextFile& file, const Dialect& dialect, uint64_t first_line,
                           FunctionRef<Result<bool>(Record& record)> take) {
  file.Rewind();
  Splitter splitter(dialect);
  Record record;
  record.line = 1;
  std::string buffer;
  size_t at = 0;
  for (bool has_more = true; has_more || at < buffer.size();) {
    const std::string_view text = std::string_view(buffer).substr(at);
    // A quote that stays open for this long is a stray one.
    const bool is_long = text.size() > kRecordBytesMax;
    const std::optional<size_t> size = splitter.Split(text, !has_more || is_long, record);
    if (!size) {
      buffer.erase(0, std::exchange(at, 0));
      // The record is split anew each time, so it gets twice the text.
      for (const size_t wanted = 2 * buffer.size(); has_more && buffer.size() <= wanted;) {
        TRY(has_more, file.Read(buffer));
      }
      continue;
    }
    if (is_long && *size == text.size())
      return Fail(Code::kInvalid, "line {}: it has more than {} bytes", record.line,
                  kRecordBytesMax);
    at += *size;
    const uint64_t next_line = record.line + 1 + LineEndsIn(record.text, dialect.cr_ends_line);
    if (record.line >= first_line && !SaysNothing(record)) {
      TRY(const bool goes_on, take(record));
      if (!goes_on) break;
    }
    record.line = next_line;
  }
  return {};
}

}  // namespace cloakroom::tables
