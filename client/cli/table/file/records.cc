#include "client/cli/table/file/records.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "client/cli/format/folded_text.h"
#include "client/cli/table/file/json_lines.h"

namespace cloakroom::tables {
namespace {

tl::unexpected<Error> TooLong(uint64_t line) {
  return Fail(Code::kInvalid, "line {}: it has more than {} bytes", line, kRecordBytesMax);
}

uint64_t LineEndsIn(std::string_view text, bool cr_ends_line) {
  if (text.find('\n') == text.npos && text.find('\r') == text.npos) return 0;
  uint64_t count = 0;
  for (size_t i = 0; i < text.size(); ++i)
    if (text[i] == '\n' || (cr_ends_line && text[i] == '\r' && text.substr(i + 1, 1) != "\n"))
      ++count;
  return count;
}

/// Whether a record is blank, or is the end-of-data marker of psql or DOS.
bool SaysNothing(const Record& record) {
  return record.width == 0 || record.text == "\\." || record.text == "\x1A";
}

/// Whether the line after `record` is not a valid row, and so may be a continuation of the record's
/// last cell. Returns nullopt if more input is needed.
std::optional<bool> BeginsWithFragment(std::string_view rest, bool is_all, const Record& record,
                                       const Dialect& dialect) {
  if (dialect.quotes || dialect.escapes || record.cells.size() < 2 || record.width == 0)
    return false;
  rest.remove_prefix(std::min(rest.find_first_not_of(" \r\n\x1A"), rest.size()));
  const size_t end = dialect.cr_ends_line ? rest.find_first_of("\r\n") : rest.find('\n');
  if (end == rest.npos && !is_all) return std::nullopt;
  const std::string_view line = rest.substr(0, end);
  if (Stripped(line).empty() || Stripped(line) == "\\.") return false;
  const auto cells = static_cast<size_t>(std::ranges::count(line, dialect.separator)) + 1;
  const auto is_number = [&dialect](std::string_view text) {
    return std::ranges::all_of(text.substr(0, text.find(dialect.separator)), absl::ascii_isdigit);
  };
  return cells == 1 || (cells != record.cells.size() && is_number(record.text) && !is_number(line));
}

/// Splits a JSON document into rows by matching brackets, buffering one row at a time. Line breaks
/// become spaces, so that each row can be parsed or rejected like a line of JSON Lines.
class JsonCutter {
 public:
  JsonCutter(size_t depth, std::string_view member) : depth_(depth), member_(member) {}

  Result<void> Run(TextFile& file, FunctionRef<Result<bool>(Record& record)> take) {
    std::string piece;
    for (bool has_more = true; has_more; piece.clear()) {
      TRY(has_more, file.Read(piece));
      for (const char c : piece) {
        loose_bytes_ = c == '\n' ? 0 : loose_bytes_ + 1;
        if (loose_bytes_ > kRecordBytesMax) return TooLong(line_);
        const Step step = Feed(c);
        if (step == Step::kInvalid)
          return Fail(Code::kInvalid, "line {}: it is not valid JSON", line_);
        if (step == Step::kOtherRows)
          return Fail(Code::kInvalid,
                      "line {}: not all rows are in {}; extract one list, for example with jq",
                      line_, Quoted(member_));
        if (step == Step::kGoesOn) continue;
        record_.text = row_;
        TRY(const bool goes_on, take(record_));
        if (!goes_on) return {};
        row_.clear();
        loose_bytes_ = 0;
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
  enum class Step : uint8_t { kGoesOn, kEndsRow, kInvalid, kOtherRows };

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
    if (depth_ == 2 && closers_.size() == 1 && SkipsRows(c)) return Step::kOtherRows;
    if (row_.empty()) record_.line = line_;
    if (!is_delimiter && (is_between_rows || !row_.empty())) row_ += c;
    if (c == '"') {
      is_in_string_ = true;
      is_key_new_ = row_.empty() && closers_.size() == 1;
      if (is_key_new_) key_.clear();
    } else if (c == '[' || c == '{') {
      closers_ += c == '[' ? ']' : '}';
    } else if (is_closer) {
      if (closers_.back() != c) return Step::kInvalid;
      closers_.pop_back();
    }
    const bool ends_value = is_delimiter || (is_closer && closers_.size() == depth_);
    return ends_value && !row_.empty() ? Step::kEndsRow : Step::kGoesOn;
  }

  /// Whether the top-level character `c` shows that rows would be missed: it opens a second list of
  /// rows, or closes an object that had none.
  bool SkipsRows(char c) {
    if (c == '}') return !std::exchange(has_member_, false);
    if (c != '[') return false;
    has_member_ |= key_ == member_;
    return std::exchange(is_key_new_, false) && key_ != member_ && NamesRows(key_);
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
  std::string closers_;  // the stack of expected closing brackets
  std::string key_;      // the most recent string read in the top-level JSON object
  std::string row_;
  Record record_;
  uint64_t line_ = 1;
  size_t loose_bytes_ = 0;   // read since the last row or line ended
  bool has_member_ = false;  // whether the top-level JSON object has the key `member_`
  bool is_key_new_ = false;  // true from reading an object key until the next array starts
  bool is_in_string_ = false;
  bool is_escaped_ = false;
};

}  // namespace

Result<void> ForEachRecord(TextFile& file, const Dialect& dialect, uint64_t first_line,
                           FunctionRef<Result<bool>(Record& record)> take) {
  file.Rewind();
  if (dialect.json_depth)
    return JsonCutter(*dialect.json_depth, dialect.json_member).Run(file, take);
  constexpr size_t kLookAheadBytes = kRecordBytesMax + 1;  // the last byte may be the CR of CR LF
  Splitter splitter(dialect);
  Record record;
  record.line = 1;
  std::string buffer;
  size_t at = 0;
  size_t returns = 0;  // counts consecutive empty lines that end in CR alone
  for (bool has_more = true; has_more || at < buffer.size();) {
    const std::string_view text = std::string_view(buffer).substr(at);
    // A quote that is still open after kRecordBytesMax is treated as a stray quote.
    const bool is_long = text.size() > kLookAheadBytes;
    const std::optional<size_t> size = splitter.Split(text, !has_more || is_long, record);
    const std::optional<bool> precedes_fragment =
        size ? BeginsWithFragment(text.substr(*size), !has_more || is_long, record, dialect)
             : std::nullopt;
    if (!size || !precedes_fragment) {
      buffer.erase(0, std::exchange(at, 0));
      // Each attempt parses the record from its start, so double the buffer to avoid quadratic
      // time.
      for (const size_t wanted = std::min(2 * buffer.size(), kLookAheadBytes);
           has_more && buffer.size() <= wanted;) {
        TRY(has_more, file.Read(buffer));
      }
      continue;
    }
    if (record.text.size() > kRecordBytesMax) return TooLong(record.line);
    // To most programs, a run of CRs is one line.
    returns = *size == 1 && text.front() == '\r' ? returns + 1 : 0;
    if (returns > kRecordBytesMax) return TooLong(record.line - kRecordBytesMax);
    at += *size;
    const uint64_t next_line = record.line + 1 + LineEndsIn(record.text, dialect.cr_ends_line);
    if (record.line >= first_line && !SaysNothing(record)) {
      record.precedes_fragment = *precedes_fragment;
      TRY(const bool goes_on, take(record));
      if (!goes_on) break;
      record.follows_fragment = !dialect.quotes && !dialect.escapes && record.cells.size() == 1;
    }
    record.line = next_line;
  }
  return {};
}

}  // namespace cloakroom::tables
