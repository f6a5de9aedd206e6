// The digits of DoubleStyle::kShort come from Grisu2 (Loitsch, "Printing floating-point numbers
// quickly and accurately with integers", 2010), as in Redis. std::to_chars finds shorter or closer
// digits for some values, and so would not give Redis's text.

#include "store/base/double_text.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <string>

#include "store/base/put.h"

namespace cloakroom {
namespace {

/// The number significand * 2^exponent.
struct BinaryFloat {
  uint64_t significand;
  int exponent;
};

/// The number digits * 10^exponent.
struct DecimalFloat {
  uint64_t digits;
  int exponent;
};

/// A power of ten, 10^decimal_exponent, rounded to 64 bits.
struct PowerOfTen {
  BinaryFloat value;
  int decimal_exponent;
};

/// Returns the first power among 10^-348, 10^-340 and so on that raises a 64-bit number with this
/// binary `exponent` to at least 2^3. The product is then below 2^32.
const PowerOfTen& PowerFor(int exponent) {
  static_assert(std::numeric_limits<long double>::digits >= 64);
  static const auto kPowers = [] {
    std::array<PowerOfTen, 87> powers{};
    for (int decimal = -348; PowerOfTen & power : powers) {
      int binary = 0;
      const long double fraction =
          std::frexp(std::strtold(("1e" + std::to_string(decimal)).c_str(), nullptr), &binary);
      power = {{static_cast<uint64_t>(std::round(std::ldexp(fraction, 64))), binary - 64}, decimal};
      decimal += 8;
    }
    return powers;
  }();
  return *std::ranges::partition_point(kPowers, [exponent](const PowerOfTen& each) {
    return exponent + each.value.exponent + 64 < -60;
  });
}

/// The high half of the product, rounded.
uint64_t HighProduct(uint64_t a, uint64_t b) {
  return static_cast<uint64_t>((__uint128_t{a} * b + (uint64_t{1} << 63)) >> 64);
}

/// A double and the numbers that parse to it, multiplied by 10^scale. The bounds and the value are
/// fixed-point numbers.
struct ScaledInterval {
  uint64_t low;
  uint64_t value;
  uint64_t high;
  int fraction_bits;
  int scale;
};

ScaledInterval IntervalOf(double positive) {
  constexpr uint64_t kImplicitBit = uint64_t{1} << 52;
  const auto bits = std::bit_cast<uint64_t>(positive);
  const auto biased = static_cast<int>(bits >> 52);
  const uint64_t significand = bits % kImplicitBit + (biased > 0 ? kImplicitBit : 0);
  const int shift = std::countl_zero(significand);
  const int exponent = std::max(biased, 1) - 1075 - shift;
  const uint64_t value = significand << shift;
  const uint64_t half_step = uint64_t{1} << (shift - 1);
  // Below a power of two, the doubles are twice as dense.
  const uint64_t low = value - (significand == kImplicitBit ? half_step / 2 : half_step);
  const PowerOfTen& power = PowerFor(exponent);
  const uint64_t factor = power.value.significand;
  // The bounds move inwards by the possible error of the products.
  return {.low = HighProduct(low, factor) + 1,
          .value = HighProduct(value, factor),
          .high = HighProduct(value + half_step, factor) - 1,
          .fraction_bits = -(exponent + power.value.exponent + 64),
          .scale = power.decimal_exponent};
}

/// Drops as many digits of the interval's upper bound as its width allows, and then lowers the last
/// digit towards the value.
DecimalFloat ShortDigits(double positive) {
  const ScaledInterval interval = IntervalOf(positive);
  const uint64_t one = uint64_t{1} << interval.fraction_bits;
  uint64_t width = interval.high - interval.low;
  uint64_t to_value = interval.high - interval.value;
  DecimalFloat found{interval.high / one, -interval.scale};
  uint64_t dropped = interval.high % one;  // how far `found` is below the upper bound
  uint64_t unit = one;                     // the weight of its last digit
  if (dropped <= width) {
    while (found.digits >= 10 && dropped + found.digits % 10 * unit <= width) {
      dropped += found.digits % 10 * unit;
      found = {found.digits / 10, found.exponent + 1};
      unit *= 10;
    }
  } else {
    do {
      found = {found.digits * 10 + dropped * 10 / one, found.exponent - 1};
      dropped = dropped * 10 % one;
      width *= 10;
      to_value *= 10;
    } while (dropped >= width);
  }
  for (; dropped < to_value && width - dropped >= unit; dropped += unit, --found.digits)
    if (dropped + unit >= to_value && dropped + unit - to_value >= to_value - dropped) break;
  return found;
}

char* PutZeros(char* out, int count) { return std::fill_n(out, std::max(count, 0), '0'); }

/// Writes `digits` with a decimal point after the first `whole` of them, if more follow.
char* PutWithPoint(char* out, std::string_view digits, int whole) {
  const auto split = static_cast<size_t>(std::max(whole, 0));
  out = whole > 0 ? std::copy_n(digits.data(), split, out) : PutZeros(out, 1);
  if (split == digits.size()) return out;
  *out++ = '.';
  return std::ranges::copy(digits.substr(split), PutZeros(out, -whole)).out;
}

char* PutShortFinite(char* out, double value) {
  if (value < 0) *out++ = '-';
  const DecimalFloat decimal = ShortDigits(std::abs(value));
  char buffer[kIntegerTextMax];
  const std::string_view digits(buffer, PutInteger(buffer, static_cast<int64_t>(decimal.digits)));
  const int whole = static_cast<int>(digits.size()) + decimal.exponent;
  const int magnitude = whole - 1;
  if (decimal.exponent >= 0 && decimal.exponent <= 7)
    return PutZeros(std::ranges::copy(digits, out).out, decimal.exponent);
  if (decimal.exponent < 0 && (decimal.exponent >= -6 || std::abs(magnitude) <= 3))
    return PutWithPoint(out, digits, whole);
  out = PutWithPoint(out, digits, 1);
  *out++ = 'e';
  *out++ = magnitude < 0 ? '-' : '+';
  return std::to_chars(out, out + 3, std::abs(magnitude)).ptr;
}

}  // namespace

DoubleText::DoubleText(double value, DoubleStyle style) {
  static_assert(sizeof text_ >= kIntegerTextMax);
  const bool is_short = style == DoubleStyle::kShort;
  const bool is_small = is_short ? std::abs(value) <= 0x1p62 : std::abs(value) < 1e17;
  const auto integer = is_small ? static_cast<int64_t>(value) : 0;
  if (is_short && std::isnan(value)) value = std::abs(value);
  const char* end = nullptr;
  if (integer != 0 && static_cast<double>(integer) == value)
    end = PutInteger(text_, integer);
  else if (is_short && std::isfinite(value) && value != 0)
    end = PutShortFinite(text_, value);
  else
    end = std::to_chars(text_, std::end(text_), value, std::chars_format::general, 17).ptr;
  size_ = static_cast<size_t>(end - text_);
}

}  // namespace cloakroom
