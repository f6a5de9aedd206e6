#include "redis_compat/resp/request_parser.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "redis_compat/resp/inline_args.h"

namespace cloakroom {
namespace {

constexpr size_t kNotFound = std::string_view::npos;

// Reads a count in the form that nearly every request has: one to nine digits without a sign or
// leading zero, then CRLF. Returns the end of the line, or nullptr if the count has another form or
// is incomplete.
const char* ReadPlainCount(const char* p, const char* end, int64_t& value) {
  if (end - p < 3) return nullptr;
  auto digit = static_cast<uint32_t>(*p - '0');
  if (digit > 9) return nullptr;
  if (p[1] == '\r') {
    value = digit;
    return p[2] == '\n' ? p + 3 : nullptr;
  }
  if (digit == 0) return nullptr;
  uint32_t sum = digit;
  const char* const stop = end - p > 11 ? p + 9 : end - 2;
  for (++p; p < stop; ++p) {
    digit = static_cast<uint32_t>(*p - '0');
    if (digit > 9) break;
    sum = sum * 10 + digit;
  }
  if (p + 1 >= end || p[0] != '\r' || p[1] != '\n') return nullptr;
  value = sum;
  return p + 2;
}

// Reads a signed 64-bit integer in canonical form: no blanks, no plus, no leading zeros.
bool ReadStrictCount(std::string_view text, int64_t& value) {
  const bool negative = !text.empty() && text.front() == '-';
  if (negative) text.remove_prefix(1);
  if (text.empty() || text.size() > 19) return false;
  if (text.front() == '0') {
    value = 0;
    return text.size() == 1 && !negative;
  }
  uint64_t sum = 0;
  for (const char c : text) {
    if (c < '0' || c > '9') return false;
    sum = sum * 10 + static_cast<uint64_t>(c - '0');
  }
  const uint64_t most = (uint64_t{1} << 63) - (negative ? 0 : 1);
  if (sum > most) return false;
  value = static_cast<int64_t>(negative ? ~sum + 1 : sum);
  return true;
}

// Finds `what` in input[from, until). As in Redis, a NUL byte hides the rest of the line, so the
// search fails if one comes first. Such a line is eventually rejected as too long.
size_t FindInLine(std::string_view input, size_t from, size_t until, char what) {
  if (from >= until) return kNotFound;
  const auto* hit = static_cast<const char*>(std::memchr(input.data() + from, what, until - from));
  if (hit == nullptr) return kNotFound;
  const auto at = static_cast<size_t>(hit - input.data());
  return std::memchr(input.data() + from, '\0', at - from) == nullptr ? at : kNotFound;
}

}  // namespace

/// The state of an unfinished request. Offsets count from the front of the input, because the input
/// may move in memory.
struct RequestParser::Unfinished {
  struct Arg {
    size_t offset;
    size_t size;
  };
  size_t position = 0;     // offset of the first byte that is not parsed
  size_t scanned = 0;      // the input before this offset has no line ending
  bool hidden = false;     // the line has a NUL, so its end cannot be found
  bool counted = false;    // whether the array header has been parsed
  bool discards = false;   // whether the rest of the request is being skipped
  int64_t args_left = 0;   // arguments left to parse, including the current one
  int64_t arg_bytes = -1;  // size of the current argument, or -1 before its header is parsed
  std::vector<Arg> args;
  std::string error;
};

RequestParser::RequestParser() = default;
RequestParser::~RequestParser() = default;

void RequestParser::Reset() {
  if (!discards()) unfinished_.reset();
}

size_t RequestParser::ParsedArgs() const { return unfinished_->args.size(); }

size_t RequestParser::KnownBytes() const { return std::max(unfinished_->position, BytesNeeded()); }

bool RequestParser::discards() const { return unfinished_ != nullptr && unfinished_->discards; }

bool RequestParser::Discard() {
  if (unfinished_ == nullptr || !unfinished_->counted) return false;
  unfinished_->discards = true;
  unfinished_->args = std::vector<Unfinished::Arg>();
  return true;
}

/// Returns the parse result for input that ends in the middle of an array.
RequestParser::Step RequestParser::NeedMore(size_t input_bytes) {
  Unfinished& at = *unfinished_;
  if (!at.discards) return {Status::kNeedMore, 0};
  const auto of_arg =
      std::clamp<int64_t>(at.arg_bytes, 0, static_cast<int64_t>(input_bytes - at.position));
  at.arg_bytes -= of_arg;
  at.scanned = 0;
  return {Status::kNeedMore, std::exchange(at.position, 0) + static_cast<size_t>(of_arg)};
}

RequestParser::Unfinished& RequestParser::Suspend() {
  if (unfinished_ == nullptr) unfinished_ = std::make_unique<Unfinished>();
  return *unfinished_;
}

RequestParser::Step RequestParser::Broken(std::string message) {
  Suspend().error = "Protocol error: " + std::move(message);
  return {Status::kError, 0};
}

const std::string& RequestParser::error() const {
  static const std::string kNone;
  return unfinished_ != nullptr ? unfinished_->error : kNone;
}

size_t RequestParser::BytesNeeded() const {
  if (unfinished_ == nullptr || unfinished_->arg_bytes < 0 || discards()) return 0;
  return unfinished_->position + static_cast<size_t>(unfinished_->arg_bytes) + 2;
}

RequestParser::Step RequestParser::Next(std::string_view input, const RequestLimits& limits,
                                        RequestArgs& args) {
  size_t consumed = 0;  // bytes of empty requests, which are skipped
  while (true) {
    if (consumed == input.size()) return {Status::kNeedMore, consumed};
    const std::string_view rest = input.substr(consumed);
    const size_t before = args.views.size();
    const Step step =
        rest[0] == '*' || discards() ? NextArray(rest, limits, args) : NextInline(rest, args);
    consumed += step.consumed;
    if (step.status != Status::kRequest || args.views.size() > before)
      return {step.status, consumed};
  }
}

RequestParser::Step RequestParser::NextInline(std::string_view input, RequestArgs& args) {
  const size_t seen = unfinished_ != nullptr ? unfinished_->scanned : 0;
  const bool hidden = unfinished_ != nullptr && unfinished_->hidden;
  const size_t until = input.size() <= kLineBytesMax ? input.size() : kLineBytesMax + 1;
  const size_t newline = hidden ? kNotFound : FindInLine(input, seen, until, '\n');
  if (newline == kNotFound) {
    if (input.size() > kLineBytesMax) return Broken("too big inline request");
    Unfinished& at = Suspend();
    at.hidden = hidden || (until > seen && std::memchr(input.data() + seen, 0, until - seen));
    at.scanned = until;
    return {Status::kNeedMore, 0};
  }
  size_t size = newline;
  if (size > 0 && input[size - 1] == '\r') --size;
  if (!SplitInline(input.substr(0, size), args)) return Broken("unbalanced quotes in request");
  unfinished_.reset();
  return {Status::kRequest, newline + 1};
}

RequestParser::Step RequestParser::NextArray(std::string_view input, const RequestLimits& limits,
                                             RequestArgs& args) {
  if (unfinished_ != nullptr) return Resume(input, limits, args);

  // The fast path appends a whole request in the usual form to `args`. If anything is unusual or
  // missing, Resume continues from there.
  const char* const begin = input.data();
  const char* const end = begin + input.size();
  int64_t count = 0;
  const char* p = ReadPlainCount(begin + 1, end, count);
  if (p == nullptr || (limits.unauthenticated && count > kUnauthenticatedArgsMax))
    return Resume(input, limits, args);
  const size_t before = args.views.size();
  const int64_t bytes_max =
      limits.unauthenticated ? kUnauthenticatedArgBytesMax : limits.arg_bytes_max;
  int64_t left = count;
  for (; left > 0; --left) {
    int64_t size = 0;
    const char* arg = nullptr;
    if (p < end && *p == '$') arg = ReadPlainCount(p + 1, end, size);
    if (arg == nullptr || size > bytes_max || end - arg < size + 2) break;
    args.views.emplace_back(arg, static_cast<size_t>(size));
    p = arg + size + 2;
  }
  if (left == 0) return {Status::kRequest, static_cast<size_t>(p - begin)};

  Unfinished& at = Suspend();
  at.counted = true;
  at.args_left = left;
  at.position = static_cast<size_t>(p - begin);
  for (size_t i = before; i < args.views.size(); ++i)
    at.args.push_back({static_cast<size_t>(args.views[i].data() - begin), args.views[i].size()});
  args.views.resize(before);
  return Resume(input, limits, args);
}

RequestParser::Step RequestParser::Resume(std::string_view input, const RequestLimits& limits,
                                          RequestArgs& args) {
  Unfinished& at = Suspend();

  // Finds the end of the line at at.position. Returns 1 if found, 0 if not yet, -1 if the line is
  // too long.
  size_t line_end = 0;
  const auto find_line = [&] {
    const size_t from = at.scanned > at.position ? at.scanned : at.position;
    const size_t until = input.size() - at.position <= kLineBytesMax
                             ? input.size()
                             : at.position + kLineBytesMax + 1;
    const size_t hit = at.hidden ? kNotFound : FindInLine(input, from, until, '\r');
    if (hit == kNotFound) {
      if (input.size() - at.position > kLineBytesMax) return -1;
      if (until > from && std::memchr(input.data() + from, 0, until - from) != nullptr)
        at.hidden = true;
      at.scanned = until;
      return 0;
    }
    at.scanned = hit;
    line_end = hit;
    return hit + 2 <= input.size() ? 1 : 0;
  };

  if (!at.counted) {
    const int found = find_line();
    if (found < 0) return Broken("too big mbulk count string");
    if (found == 0) return {Status::kNeedMore, 0};
    int64_t count = 0;
    if (!ReadStrictCount(input.substr(1, line_end - 1), count) || count > kArgsMax)
      return Broken("invalid multibulk length");
    if (limits.unauthenticated && count > kUnauthenticatedArgsMax)
      return Broken("unauthenticated multibulk length");
    at.counted = true;
    at.args_left = count;
    at.position = line_end + 2;
  }

  while (at.args_left > 0) {
    if (at.arg_bytes < 0) {
      const int found = find_line();
      if (found < 0) return Broken("too big bulk count string");
      if (found == 0) return NeedMore(input.size());
      const char kind = input[at.position];
      if (kind != '$')
        return Broken(std::string("expected '$', got '") +
                      (kind == '\r' || kind == '\n' ? ' ' : kind) + "'");
      int64_t size = 0;
      if (!ReadStrictCount(input.substr(at.position + 1, line_end - at.position - 1), size) ||
          size < 0 || size > limits.arg_bytes_max)
        return Broken("invalid bulk length");
      if (limits.unauthenticated && size > kUnauthenticatedArgBytesMax)
        return Broken("unauthenticated bulk length");
      at.arg_bytes = size;
      at.position = line_end + 2;
    }
    const auto size = static_cast<size_t>(at.arg_bytes);
    if (input.size() - at.position < size + 2) return NeedMore(input.size());
    if (!at.discards) at.args.push_back({at.position, size});
    at.position += size + 2;
    at.arg_bytes = -1;
    --at.args_left;
  }

  args.views.reserve(args.views.size() + at.args.size());
  for (const Unfinished::Arg& arg : at.args)
    args.views.push_back(input.substr(arg.offset, arg.size));
  const Step step{at.discards ? Status::kDiscarded : Status::kRequest, at.position};
  unfinished_.reset();
  return step;
}

}  // namespace cloakroom
