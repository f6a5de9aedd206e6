#include "client/cli/table/records.h"

#include <algorithm>
#include <string>
#include <utility>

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

/// Cuts a JSON document into rows by its brackets, and holds one row at a time. A row's line breaks
/// become spaces, so that it can be parsed and refused like a JSON line.
class JsonCutter {
 public:
  JsonCutter(size_t depth, std::string_view member) : depth_(depth), member_(member) {}

  Result<void> Run(TextFile& file, FunctionRef<Result<bool>(Record& record)> take) {
    std::string piece;
    for (bool has_more = true; has_more; piece.clear()) {
      TRY(has_more, file.Read(piece));
      for (const char c : piece) {
        const Step step = Feed(c);
        if (step == Step::kInvalid)
          return Fail(Code::kInvalid, "line {}: it is not valid JSON", line_);
        if (step == Step::kGoesOn) continue;
        record_.text = row_;
        TRY(const bool goes_on, take(record_));
        if (!goes_on) return {};
        row_.clear();
      }
      if (std::max({row_.size(), key_.size(), closers_.size()}) > kRecordBytesMax)
        return Fail(Code::kInvalid, "line {}: a value has more than {} bytes", line_,
                    kRecordBytesMax);
    }
    if (closers_.empty()) return {};
    return Fail(Code::kInvalid, "line {}: the JSON is not closed, as if the file was truncated",
                line_);
  }

 private:
  enum class Step : uint8_t { kGoesOn, kEndsRow, kInvalid };

  Step Feed(char c) {
    if (is_in_string_) return FeedString(c);
    if (c == '\n') ++line_;
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == '\x1A') {
      if (!row_.empty() && row_.back() != ' ') row_ += ' ';
      return Step::kGoesOn;
    }
    if (closers_.empty() && c != (depth_ == 1 ? '[' : '{')) return Step::kInvalid;
    const bool is_closer = c == ']' || c == '}';
    const bool is_between_rows = closers_.size() == depth_ && (depth_ < 2 || key_ == member_);
    const bool is_delimiter = is_between_rows && (is_closer || c == ',');
    if (row_.empty()) record_.line = line_;
    if (!is_delimiter && (is_between_rows || !row_.empty())) row_ += c;
    if (c == '"') {
      is_in_string_ = true;
      if (row_.empty() && closers_.size() == 1) key_.clear();
    } else if (c == '[' || c == '{') {
      closers_ += c == '[' ? ']' : '}';
    } else if (is_closer) {
      if (closers_.back() != c) return Step::kInvalid;
      closers_.pop_back();
    }
    const bool ends_value = is_delimiter || (is_closer && closers_.size() == depth_);
    return ends_value && !row_.empty() ? Step::kEndsRow : Step::kGoesOn;
  }

  Step FeedString(char c) {
    is_in_string_ = is_escaped_ || c != '"';
    is_escaped_ = !is_escaped_ && c == '\\';
    if (!row_.empty())
      row_ += c;
    else if (is_in_string_ && closers_.size() == 1)
      key_ += c;
    return c == '\n' ? Step::kInvalid : Step::kGoesOn;
  }

  const size_t depth_;
  const std::string_view member_;
  std::string closers_;  // of the open brackets
  std::string key_;      // the last string of the outer object
  std::string row_;
  Record record_;
  uint64_t line_ = 1;
  bool is_in_string_ = false;
  bool is_escaped_ = false;
};

}  // namespace

Result<void> ForEachRecord(TextFile& file, const Dialect& dialect, uint64_t first_line,
                           FunctionRef<Result<bool>(Record& record)> take) {
  file.Rewind();
  if (dialect.json_depth)
    return JsonCutter(*dialect.json_depth, dialect.json_member).Run(file, take);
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
