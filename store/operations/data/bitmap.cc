#include "store/operations/data/bitmap.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <functional>

#include "store/base/coding.h"
#include "store/base/vectorized.h"

namespace cloakroom {
namespace {

constexpr size_t kBitBlockBytes = 128;  // loops of a fixed length become vector instructions

using BitLanes = uint64_t __attribute__((vector_size(32)));

/// Adds the two bits of `added` in each position to the one in `sum`, as a full adder does.
[[gnu::always_inline]] inline void AddLanes(BitLanes& sum, const BitLanes* added, BitLanes& carry) {
  const BitLanes differ = added[0] ^ added[1];
  carry = (added[0] & added[1]) | (differ & sum);
  sum ^= differ;
}

[[gnu::always_inline]] inline uint64_t CountLanes(const BitLanes& lanes) {
  const int count = std::popcount(lanes[0]) + std::popcount(lanes[1]) + std::popcount(lanes[2]) +
                    std::popcount(lanes[3]);
  return static_cast<uint64_t>(count);
}

/// Sums eight vectors at a time in each bit position, and counts only the carries (Harley and
/// Seal).
CLOAKROOM_VECTORIZED uint64_t CountBitsOfBytes(const char* at, size_t size) {
  const char* const end = at + size;
  BitLanes ones{}, twos{}, fours{};
  uint64_t count = 0;
  // Vectors that straddle two cache lines would take a sixth longer.
  for (; at != end && reinterpret_cast<uintptr_t>(at) % sizeof(BitLanes) != 0; ++at)
    count += static_cast<uint64_t>(std::popcount(static_cast<uint8_t>(*at)));
  while (end - at >= static_cast<ptrdiff_t>(8 * sizeof(BitLanes))) {
    BitLanes read[2], pairs[4], quads[2], eights;
#pragma GCC unroll 4
    for (BitLanes& pair : pairs) {
      std::memcpy(&read[0], at, sizeof(BitLanes));
      std::memcpy(&read[1], at + sizeof(BitLanes), sizeof(BitLanes));
      at += sizeof read;
      AddLanes(ones, read, pair);
    }
    AddLanes(twos, &pairs[0], quads[0]);
    AddLanes(twos, &pairs[2], quads[1]);
    AddLanes(fours, quads, eights);
    count += 8 * CountLanes(eights);
  }
  count += 4 * CountLanes(fours) + 2 * CountLanes(twos) + CountLanes(ones);
  for (; end - at >= 8; at += 8)
    count += static_cast<uint64_t>(std::popcount(LoadInt<uint64_t>(at)));
  for (; at != end; ++at) count += static_cast<uint64_t>(std::popcount(static_cast<uint8_t>(*at)));
  return count;
}

/// The number of leading bytes that equal `byte`.
CLOAKROOM_VECTORIZED size_t CountLeadingBytes(const char* bytes, size_t size, char byte) {
  size_t at = 0;
  for (; size - at >= 4 * kBitBlockBytes; at += 4 * kBitBlockBytes) {
    uint8_t differs = 0;
    for (size_t i = 0; i < 4 * kBitBlockBytes; ++i)
      differs |= static_cast<uint8_t>(bytes[at + i] ^ byte);
    if (differs != 0) break;
  }
  const uint64_t word = byte == 0 ? 0 : UINT64_MAX;
  while (size - at >= 8 && LoadInt<uint64_t>(bytes + at) == word) at += 8;
  while (at < size && bytes[at] == byte) ++at;
  return at;
}

template <typename Operation>
[[gnu::always_inline]] inline void MergeBytesBy(char* __restrict to, const char* __restrict from,
                                                size_t size, Operation operation) {
  size_t at = 0;
  for (; size - at >= kBitBlockBytes; at += kBitBlockBytes)
    for (size_t i = 0; i < kBitBlockBytes; ++i)
      to[at + i] = static_cast<char>(operation(to[at + i], from[at + i]));
  for (; at < size; ++at) to[at] = static_cast<char>(operation(to[at], from[at]));
}

enum class BitMerge : uint8_t { kAnd, kOr, kXor, kAndNot };

CLOAKROOM_VECTORIZED void MergeBytes(char* __restrict to, const char* __restrict from, size_t size,
                                     BitMerge merge) {
  switch (merge) {
    case BitMerge::kAnd:
      return MergeBytesBy(to, from, size, std::bit_and());
    case BitMerge::kOr:
      return MergeBytesBy(to, from, size, std::bit_or());
    case BitMerge::kXor:
      return MergeBytesBy(to, from, size, std::bit_xor());
    case BitMerge::kAndNot:
      return MergeBytesBy(to, from, size, [](char left, char right) { return left & ~right; });
  }
}

/// Combines `value` into the start of `result`, which must be at least as long.
void Merge(std::string& result, std::string_view value, BitMerge merge) {
  MergeBytes(result.data(), value.data(), value.size(), merge);
}

std::string Union(std::span<const std::string_view> values, size_t size) {
  std::string result(size, '\0');
  for (const std::string_view value : values) Merge(result, value, BitMerge::kOr);
  return result;
}

void Intersect(std::string& result, std::string_view value) {
  Merge(result, value, BitMerge::kAnd);
  std::fill(result.begin() + static_cast<std::ptrdiff_t>(value.size()), result.end(), '\0');
}

void Subtract(std::string& result, std::string_view value) {
  Merge(result, value, BitMerge::kAndNot);
}

std::string InExactlyOne(std::span<const std::string_view> values, size_t size) {
  std::string any(size, '\0'), several(size, '\0');
  for (const std::string_view value : values) {
    std::string again(value);
    Merge(again, std::string_view(any).substr(0, value.size()), BitMerge::kAnd);
    Merge(several, again, BitMerge::kOr);
    Merge(any, value, BitMerge::kOr);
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
  auto [begin, end] = range;
  for (; begin < end && begin % 8 != 0; ++begin) count += BitAt(value, begin) ? 1 : 0;
  for (; begin < end && end % 8 != 0; --end) count += BitAt(value, end - 1) ? 1 : 0;
  return count + CountBitsOfBytes(value.data() + begin / 8, (end - begin) / 8);
}

std::optional<uint64_t> FindBit(std::string_view value, BitRange range, bool bit) {
  for (uint64_t at = range.begin; at < range.end; ++at) {
    if (at % 8 == 0)
      at += 8 * CountLeadingBytes(value.data() + at / 8, (range.end - at) / 8, bit ? '\0' : '\xff');
    if (at < range.end && BitAt(value, at) == bit) return at;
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
      for (const std::string_view value : values) Merge(result, value, BitMerge::kXor);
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
