#include "store/base/put.h"

#include <bit>

#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr uint64_t kEightDigits = 100'000'000;

/// Converts `value`, which is below kEightDigits, to eight digits, one per byte, with the leading
/// digit in the lowest byte. Each step divides all lanes at once, using a multiplication that is
/// exact for their range.
inline uint64_t SpreadDigits(uint64_t value) {
  const uint64_t fours = value / 10'000 | value % 10'000 << 32;
  const uint64_t hundreds = (fours * 10'486 >> 20) & 0x7F0000007F;
  const uint64_t twos = hundreds | (fours - 100 * hundreds) << 16;
  const uint64_t tens = (twos * 103 >> 10) & 0x000F000F000F000F;
  return tens | (twos - 10 * tens) << 8;
}

constexpr uint64_t kEachZero = 0x3030303030303030;

/// Writes `value`, which is below kEightDigits, as exactly eight digits. Returns the end pointer.
inline char* PutEight(char* out, uint64_t value) {
  StoreInt(out, SpreadDigits(value) | kEachZero);
  return out + 8;
}

/// Writes `value`, which is below kEightDigits, without leading zeros. Returns the end pointer.
inline char* PutFirst(char* out, uint64_t value) {
  const uint64_t digits = SpreadDigits(value);
  const int leading_zeros = std::countr_zero(digits | uint64_t{1} << 56) / 8;
  StoreInt(out, (digits | kEachZero) >> 8 * leading_zeros);
  return out + 8 - leading_zeros;
}

}  // namespace

char* PutLongInteger(char* out, int64_t value) {
  auto rest = static_cast<uint64_t>(value);
  if (value < 0) {
    *out++ = '-';
    rest = uint64_t{0} - rest;
  }
  if (rest < kEightDigits) return PutFirst(out, rest);
  const uint64_t high = rest / kEightDigits;
  if (high < kEightDigits) [[likely]]
    out = PutFirst(out, high);
  else
    out = PutEight(PutFirst(out, high / kEightDigits), high % kEightDigits);
  return PutEight(out, rest % kEightDigits);
}

}  // namespace cloakroom
