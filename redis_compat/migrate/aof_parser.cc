#include "redis_compat/migrate/aof_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "redis_compat/resp/limits.h"

namespace cloakroom {
namespace {

/// The syntax of a line with a number.
struct CountLine {
  char mark;
  std::string_view what;
  uint64_t min;
  uint64_t max;
};
constexpr CountLine kArgCountLine{'*', "a number of words", 1, kArgsMax};
constexpr CountLine kArgSizeLine{'$', "a length", 0, std::numeric_limits<uint32_t>::max()};

tl::unexpected<Error> Unexpected(char byte, std::string_view expected) {
  return Fail(Code::kInvalid, "expected {}, but found the byte 0x{:02X}", expected,
              static_cast<uint8_t>(byte));
}

// These functions return the offset after what they have read, or 0 if `input` ends within it.

Result<size_t> ReadLineEnd(std::string_view input, size_t at, std::string_view after) {
  const std::string_view end = input.substr(std::min(at, input.size()), 2);
  if (end == "\r\n") return at + 2;
  if (end.empty() || end == "\r") return 0;
  if (end[0] == '\n')
    return Fail(Code::kInvalid,
                "expected CRLF after {}, but found LF: the line ends may have been converted",
                after);
  return Unexpected(end[end[0] == '\r' ? 1 : 0], fmt::format("CRLF after {}", after));
}

Result<size_t> ReadCount(std::string_view input, size_t at, const CountLine& line,
                         uint64_t& count) {
  const size_t first = at + 1;
  count = 0;
  if (at == input.size()) return 0;
  if (input[at] != line.mark)
    return Unexpected(input[at], fmt::format("{} and {}", line.mark, line.what));
  for (++at; at < input.size() && input[at] >= '0' && input[at] <= '9'; ++at) {
    const bool has_leading_zero = at > first && count == 0;
    count = 10 * count + static_cast<uint64_t>(input[at] - '0');
    if (has_leading_zero || count < line.min || count > line.max)
      return Fail(Code::kInvalid, "expected {} and {} from {} to {}, without leading zeros",
                  line.mark, line.what, line.min, line.max);
  }
  if (at == first && at < input.size()) return Unexpected(input[at], line.what);
  return ReadLineEnd(input, at, line.what);
}

/// An annotation is a line of text. As in Redis, LF alone ends it too.
Result<size_t> ReadAnnotation(std::string_view input) {
  const std::string_view line = input.substr(0, kLineBytesMax);
  const auto control =
      std::ranges::find_if(line, [](char c) { return static_cast<uint8_t>(c) < ' ' && c != '\t'; });
  const auto size = static_cast<size_t>(control - line.begin());
  if (size == kLineBytesMax)
    return Fail(Code::kInvalid, "an annotation is longer than {} bytes", kLineBytesMax);
  if (control != line.end() && *control == '\n') return size + 1;
  return ReadLineEnd(input, size, "an annotation");
}

}  // namespace

Result<size_t> AofParser::Next(std::string_view input, std::vector<std::string_view>& args) {
  if (input.starts_with('#')) return ReadAnnotation(input);
  needed_bytes_ = 0;
  if (position_ == 0) {
    TRY(position_, ReadCount(input, 0, kArgCountLine, arg_count_));
    if (position_ == 0) return 0;
  }
  while (args_.size() < arg_count_) {
    uint64_t size = 0;
    TRY(const size_t offset, ReadCount(input, position_, kArgSizeLine, size));
    if (offset == 0) return 0;
    TRY(const size_t end, ReadLineEnd(input, offset + size, "a value"));
    if (end == 0) {
      needed_bytes_ = offset + size;
      return 0;
    }
    args_.push_back({offset, size});
    position_ = end;
  }
  for (const Arg& arg : args_) args.push_back(input.substr(arg.offset, arg.size));
  args_.clear();
  return std::exchange(position_, 0);
}

}  // namespace cloakroom
