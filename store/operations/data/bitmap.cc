#include "store/operations/data/bitmap.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <functional>

namespace cloakroom {
namespace {

constexpr uint64_t kWordBits = 64;

/// Returns the 64 bits at bit `offset`, in unspecified order. `offset` must be a multiple of 8.
uint64_t WordAt(std::string_view value, uint64_t offset) {
  uint64_t word = 0;
  std::memcpy(&word, value.data() + offset / 8, sizeof word);
  return word;
}

bool WordFits(uint64_t offset, uint64_t end) {
  return offset % 8 == 0 && end - offset >= kWordBits;
}

/// Combines `value` into the start of `result`, which must be at least as long.
template <typename Operation>
void Merge(std::string& result, std::string_view value, Operation operation) {
  std::transform(value.begin(), value.end(), result.begin(), result.begin(),
                 [&](char from, char to) { return static_cast<char>(operation(to, from)); });
}

std::string Union(std::span<const std::string_view> values, size_t size) {
  std::string result(size, '\0');
  for (const std::string_view value : values) Merge(result, value, std::bit_or());
  return result;
}

void Intersect(std::string& result, std::string_view value) {
  Merge(result, value, std::bit_and());
  std::fill(result.begin() + static_cast<std::ptrdiff_t>(value.size()), result.end(), '\0');
}

void Subtract(std::string& result, std::string_view value) {
  Merge(result, value, [](char to, char from) { return to & ~from; });
}

std::string InExactlyOne(std::span<const std::string_view> values, size_t size) {
  std::string any(size, '\0'), several(size, '\0');
  for (const std::string_view value : values) {
    for (size_t i = 0; i < value.size(); ++i)
      several[i] = static_cast<char>(several[i] | (any[i] & value[i]));
    Merge(any, value, std::bit_or());
  }
  Subtract(any, several);
  return any;
}

}  // namespace

BitRange BitsBetween(std::string_view value, int64_t first, int64_t last, int unit_bits) {
  const int64_t units = static_cast<int64_t>(value.size()) * 8 / unit_bits;
  if (first < 0) first = std::max<int64_t>(first + units, 0);
  if (last < 0) last = std::max<int64_t>(last + units, 0);
  last = std::min(last, units - 1);
  if (first > last) return {};
  return {static_cast<uint64_t>(first * unit_bits), static_cast<uint64_t>((last + 1) * unit_bits)};
}

bool BitAt(std::string_view value, uint64_t offset) {
  return offset / 8 < value.size() &&
         (static_cast<uint8_t>(value[offset / 8]) & (0x80U >> offset % 8)) != 0;
}

uint64_t CountBits(std::string_view value, BitRange range) {
  uint64_t count = 0;
  for (uint64_t at = range.begin; at < range.end;) {
    if (WordFits(at, range.end)) {
      count += static_cast<uint64_t>(std::popcount(WordAt(value, at)));
      at += kWordBits;
    } else {
      count += BitAt(value, at++) ? 1 : 0;
    }
  }
  return count;
}

std::optional<uint64_t> FindBit(std::string_view value, BitRange range, bool bit) {
  const uint64_t without = bit ? 0 : ~uint64_t{0};
  for (uint64_t at = range.begin; at < range.end;) {
    if (WordFits(at, range.end) && WordAt(value, at) == without)
      at += kWordBits;
    else if (BitAt(value, at) == bit)
      return at;
    else
      ++at;
  }
  return std::nullopt;
}

std::string CombineBits(BitOperation operation, std::span<const std::string_view> values) {
  size_t size = 0;
  for (const std::string_view value : values) size = std::max(size, value.size());
  const auto others = values.subspan(1);
  std::string result;
  switch (operation) {
    case BitOperation::kAnd:
      result = values[0];
      for (const std::string_view value : others) {
        result.resize(std::min(result.size(), value.size()));
        Intersect(result, value.substr(0, result.size()));
      }
      result.resize(size);
      break;
    case BitOperation::kOr:
      result = Union(values, size);
      break;
    case BitOperation::kXor:
      result.resize(size);
      for (const std::string_view value : values) Merge(result, value, std::bit_xor());
      break;
    case BitOperation::kNot:
      result.assign(size, '\xff');
      Subtract(result, values[0]);
      break;
    case BitOperation::kOnlyFirst:
      result = Union(values.first(1), size);
      for (const std::string_view value : others) Subtract(result, value);
      break;
    case BitOperation::kOnlyOthers:
      result = Union(others, size);
      Subtract(result, values[0]);
      break;
    case BitOperation::kFirstAndOther:
      result = Union(others, size);
      Intersect(result, values[0]);
      break;
    case BitOperation::kOne:
      result = InExactlyOne(values, size);
      break;
  }
  return result;
}

void StoreBits(const LocatedKey& at, std::string_view bits, WriteBatch& batch) {
  // Use WriteString, so that OBJECT ENCODING reports the bitmap as raw.
  if (at.entry != nullptr) batch.Delete(at.db, at.key);
  if (!bits.empty()) batch.WriteString(at.db, at.key, 0, bits);
}

}  // namespace cloakroom
