#include "store/operations/data/string.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "store/base/check.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

// Redis 7.0 keeps strings up to this size in one allocation with their header.
constexpr size_t kEmbeddedBytesMax = 44;

TimeMs DeadlineOf(const LocatedKey& at) {
  return at.entry == nullptr ? kNoDeadline : at.entry->deadline();
}

/// Whether `size + more` exceeds `bytes_max`, computed without overflow.
bool Exceeds(uint64_t size, uint64_t more, uint64_t bytes_max) {
  return more > bytes_max || size > bytes_max - more;
}

/// Returns the first offset at or after `at` where `value` differs from `old`, or where `old` ends.
size_t NextDifference(std::string_view old, std::string_view value, size_t at) {
  constexpr size_t kBlock = 128;
  while (at + kBlock <= old.size() && old.substr(at, kBlock) == value.substr(at, kBlock))
    at += kBlock;
  while (at < old.size() && old[at] == value[at]) ++at;
  return at;
}

}  // namespace

void SetString(const LocatedKey& at, std::string_view value, TimeMs deadline, TimeMs now,
               WriteBatch& batch) {
  if (deadline == kNoDeadline || deadline > now) {
    batch.PutString(at.db, at.key, value, StorableDeadline(deadline));
  } else if (at.entry != nullptr) {
    batch.Delete(at.db, at.key);
  }
}

Result<int64_t> IncrementString(const LocatedKey& at, int64_t by, WriteBatch& batch) {
  int64_t value = 0;
  if (at.entry != nullptr && !ParseInteger(at.entry->value(), value))
    return Fail(Code::kInvalid, "the value is not an integer");
  int64_t sum = 0;
  if (__builtin_add_overflow(value, by, &sum))
    return Fail(Code::kOutOfRange, "the sum does not fit 64 bits");
  const fmt::format_int text(sum);
  batch.PutString(at.db, at.key, {text.data(), text.size()}, DeadlineOf(at));
  return sum;
}

Result<std::string> IncrementStringFloat(const LocatedKey& at, long double by, WriteBatch& batch) {
  long double value = 0;
  if (at.entry != nullptr && !ParseLongDouble(at.entry->value(), value))
    return Fail(Code::kInvalid, "the value is not a number");
  value += by;
  if (!std::isfinite(value)) return Fail(Code::kOutOfRange, "the sum is not finite");
  std::string text = FormatLongDouble(value);
  batch.PutText(at.db, at.key, text, DeadlineOf(at));
  return text;
}

Result<uint64_t> AppendString(const LocatedKey& at, std::string_view bytes, uint64_t bytes_max,
                              WriteBatch& batch) {
  if (at.entry == nullptr) {
    batch.PutString(at.db, at.key, bytes, kNoDeadline);
    return bytes.size();
  }
  const uint64_t size = at.entry->value_size();
  if (Exceeds(size, bytes.size(), bytes_max)) return Fail(Code::kTooLong, "");
  batch.AppendString(at.db, at.key, size, bytes);
  return size + bytes.size();
}

Result<uint64_t> WriteString(const LocatedKey& at, uint64_t offset, std::string_view bytes,
                             uint64_t bytes_max, WriteBatch& batch) {
  const uint64_t size = at.entry == nullptr ? 0 : at.entry->value_size();
  if (bytes.empty()) return size;
  if (Exceeds(offset, bytes.size(), bytes_max)) return Fail(Code::kTooLong, "");
  batch.WriteString(at.db, at.key, offset, bytes);
  return std::max(size, offset + bytes.size());
}

void PatchString(const LocatedKey& at, std::string_view value, size_t head_bytes,
                 WriteBatch& batch) {
  DCHECK(head_bytes > 0 && head_bytes <= value.size());
  std::string_view old = at.entry == nullptr ? std::string_view() : at.entry->value();
  if (value.size() < old.size()) {
    batch.PutString(at.db, at.key, value, DeadlineOf(at));
    old = value;
  }
  // Rewriting this many unchanged bytes costs as much as starting another op.
  const size_t gap = at.key.bytes.size() + 16;
  for (size_t begin = 0; begin < value.size();) {
    size_t end = std::max(begin + 1, head_bytes);
    while (end < old.size() && old.substr(end, gap) != value.substr(end, gap)) end += gap;
    if (end >= old.size()) end = value.size();
    batch.WriteString(at.db, at.key, begin, value.substr(begin, end - begin));
    begin = NextDifference(old, value, end);
  }
}

std::string_view StringRange(std::string_view value, int64_t first, int64_t last) {
  const auto size = static_cast<int64_t>(value.size());
  if (first < 0 && last < 0 && first > last) return {};
  if (first < 0) first = std::max<int64_t>(first + size, 0);
  if (last < 0) last = std::max<int64_t>(last + size, 0);
  last = std::min(last, size - 1);
  if (first > last) return {};
  return value.substr(static_cast<size_t>(first), static_cast<size_t>(last - first + 1));
}

std::string_view StringEncoding(const Entry& entry) {
  if (entry.encoding() == Encoding::kRaw) return "raw";
  int64_t value = 0;
  // An integer is never long enough to be compressed.
  if (entry.encoding() != Encoding::kText && !entry.compressed() &&
      ParseInteger(entry.value(), value))
    return "int";
  return entry.plain_size() <= kEmbeddedBytesMax ? "embstr" : "raw";
}

}  // namespace cloakroom
