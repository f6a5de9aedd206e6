#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// Numbers as Redis reads and writes them: what a counter may hold, and what INCR accepts.

/// Reads a signed 64-bit integer in its only form: no blanks, no `+`, no leading zero, no `-0`.
/// False: `text` is anything else, and `out` is unchanged.
[[nodiscard]] bool ParseInteger(std::string_view text, int64_t& out);

/// Reads a floating-point number as strtold does in the C locale ("1e3", "0x1p3" and "inf" too).
/// False: it has blanks around it, or is NaN, or too large or too small to represent.
[[nodiscard]] bool ParseLongDouble(std::string_view text, long double& out);

/// Reads a score, by the same rules.
[[nodiscard]] bool ParseDouble(std::string_view text, double& out);
/// Reads a bound of scores, or a weight of SORT. Redis is less strict about these: an empty text
/// is 0, blanks may come first, a NUL ends the text, and what is too large is infinite.
[[nodiscard]] bool ParseLooseDouble(std::string_view text, double& out);

/// A double as Redis 7.0 writes it: %.17g.
class DoubleText {
 public:
  explicit DoubleText(double value);
  [[nodiscard]] std::string_view view() const { return {text_, size_}; }

 private:
  char text_[32];
  size_t size_;
};

/// `value` as INCRBYFLOAT and HINCRBYFLOAT store it: %.17Lf without trailing zeros, never "-0".
[[nodiscard]] std::string FormatLongDouble(long double value);

}  // namespace cloakroom
