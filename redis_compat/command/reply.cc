#include "redis_compat/command/reply.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include "redis_compat/command/error_reply.h"
#include "store/base/coding.h"
#include "store/base/number.h"
#include "store/base/put.h"

namespace cloakroom {
namespace {

constexpr size_t kHeaderBytesMax = 24;  // the longest RESP header: a type byte, 20 digits and CRLF

// Short strings are assembled in a buffer first, because an extra copy is cheaper than an extra
// append.
constexpr size_t kShortBulkBytes = 256;
constexpr size_t kBulkFrameBytes = 8;  // the header of a short bulk string, and CRLF

/// Precomputed bulk string headers, such as "$17" and CRLF, indexed by string length. The last byte
/// holds the header's size, and one store writes all eight bytes. Replacing the first byte gives an
/// integer reply or an array header.
constexpr std::array<uint64_t, 1000> kShortHeads = [] {
  std::array<uint64_t, 1000> heads{};
  for (size_t n = 0; n < heads.size(); ++n) {
    const uint64_t digits = n < 10 ? 1 : n < 100 ? 2 : 3;
    uint64_t text = '\r' | '\n' << 8;
    for (size_t i = 0, rest = n; i < digits; ++i, rest /= 10) text = text << 8 | ('0' + rest % 10);
    heads[n] = '$' | text << 8 | (digits + 3) << 56;
  }
  return heads;
}();

/// Writes `type`, `n` and CRLF to `out`, which needs space for eight bytes. `n` must be a valid
/// index into kShortHeads. Returns the end of the output.
char* PutShortHead(char* out, char type, size_t n) {
  StoreInt(out, kShortHeads[n]);
  *out = type;
  return out + (kShortHeads[n] >> 56);
}

/// Writes a bulk string of at most kShortBulkBytes to `out`, which needs space for the string plus
/// kBulkFrameBytes. Returns the end of the output.
inline char* PutShortBulk(char* out, std::string_view bytes) {
  out = PutBytes(PutShortHead(out, '$', bytes.size()), bytes);
  StoreInt(out, static_cast<uint16_t>('\r' | '\n' << 8));
  return out + 2;
}

}  // namespace

void Reply::Put(std::string_view bytes) {
  if (bytes.size() > kShortBulkBytes) {
    Flush();
    const std::string_view kept =
        bytes.substr(0, is_cut() ? 0 : std::min(bytes_max_ - out_.size(), bytes.size()) + 1);
    // Reserve some slack, so that a few bytes appended after a large value do not double the
    // buffer.
    if (kept.size() > out_.capacity()) out_.reserve(out_.size() + kept.size() + kTextBytes);
    out_.append(kept);
    dropped_ += bytes.size() - kept.size();
    if (is_cut()) longest_cut_value_ = std::max(longest_cut_value_, bytes.size());
    return;
  }
  Wrote(std::copy(bytes.begin(), bytes.end(), Tail(bytes.size())));
}

void Reply::Reserve(size_t bytes_max) {
  bytes_max_ = bytes_max;
  // Use a new string, because reserve() would at least double the existing buffer.
  std::string exact;
  exact.reserve(bytes_max + 2 * kTextBytes);
  out_.swap(exact.append(out_));
}

void Reply::Header(char type, int64_t n) {
  char* end = Tail(kHeaderBytesMax);
  if (static_cast<uint64_t>(n) < kShortHeads.size()) return Wrote(PutShortHead(end, type, n));
  *end++ = type;
  end = PutInteger(end, n);
  *end++ = '\r';
  *end++ = '\n';
  Wrote(end);
}

Result<void> Reply::Ok() {
  Put("+OK\r\n");
  return {};
}

Result<void> Reply::Simple(std::string_view line) {
  Put("+");
  Put(line);
  Put("\r\n");
  return {};
}

Result<void> Reply::Integer(int64_t value) {
  Header(':', value);
  return {};
}

Result<void> Reply::Bulk(std::string_view bytes) {
  if (bytes.size() <= kShortBulkBytes) [[likely]] {
    Wrote(PutShortBulk(Tail(bytes.size() + kBulkFrameBytes), bytes));
    return {};
  }
  Header('$', static_cast<int64_t>(bytes.size()));
  Put(bytes);
  Put("\r\n");
  return {};
}

Result<void> Reply::BulkInteger(int64_t value) {
  char text[kHeaderBytesMax];
  const char* const end = PutInteger(text, value);
  return Bulk({text, static_cast<size_t>(end - text)});
}

[[gnu::flatten]] Result<void> Reply::Pair(std::string_view name, std::string_view value) {
  if (name.size() <= kShortBulkBytes && value.size() <= kShortBulkBytes) [[likely]] {
    char* const at = Tail(name.size() + value.size() + 2 * kBulkFrameBytes);
    Wrote(PutShortBulk(PutShortBulk(at, name), value));
    return {};
  }
  TRY_VOID(Bulk(name));
  return Bulk(value);
}

Result<void> Reply::Null() {
  Put(protocol_ == 2 ? "$-1\r\n" : "_\r\n");
  return {};
}

Result<void> Reply::NullArray() {
  Put(protocol_ == 2 ? "*-1\r\n" : "_\r\n");
  return {};
}

Result<void> Reply::Array(size_t count) {
  Header('*', static_cast<int64_t>(count));
  return {};
}

Result<void> Reply::Map(size_t pairs) {
  if (protocol_ == 2)
    Header('*', static_cast<int64_t>(pairs * 2));
  else
    Header('%', static_cast<int64_t>(pairs));
  return {};
}

Result<void> Reply::Set(size_t count) {
  Header(protocol_ == 2 ? '*' : '~', static_cast<int64_t>(count));
  return {};
}

Result<void> Reply::Push(size_t count) {
  Header(protocol_ == 2 ? '*' : '>', static_cast<int64_t>(count));
  return {};
}

Result<void> Reply::Double(double value) {
  const DoubleText text(value, double_style_);
  const std::string_view digits = text.view();
  if (protocol_ == 2) return Bulk(digits);
  Put(",");
  Put(digits);
  Put("\r\n");
  return {};
}

Result<void> Reply::Verbatim(std::string_view text) {
  if (protocol_ == 2) return Bulk(text);
  Header('=', static_cast<int64_t>(text.size() + 4));
  Put("txt:");
  Put(text);
  Put("\r\n");
  return {};
}

Result<void> Reply::Error(const cloakroom::Error& error) {
  AppendError(out(), error);
  return {};
}

void Reply::UncountPairs(size_t place, size_t pairs) {
  Flush();
  if (is_cut()) return;
  const char* const digits = &out_[place + 1];
  size_t count = 0;
  const char* const end = std::from_chars(digits, out_.data() + out_.size(), count).ptr;
  out_.replace(place + 1, static_cast<size_t>(end - digits),
               std::to_string(count - (out_[place] == '%' ? pairs : 2 * pairs)));
}

size_t Reply::DeferArray() { return out().size(); }

void Reply::SettleArray(size_t place, size_t count) {
  char text[kHeaderBytesMax];
  text[0] = '*';
  char* end = PutInteger(text + 1, static_cast<int64_t>(count));
  *end++ = '\r';
  *end++ = '\n';
  out().insert(place, text, static_cast<size_t>(end - text));
}

}  // namespace cloakroom
