#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// Parsing and formatting of numbers, compatible with Redis.

/// Parses a signed 64-bit integer in canonical form: no whitespace, `+`, leading zeros or `-0`. On
/// failure, returns false and leaves `out` unchanged.
[[nodiscard]] bool ParseInteger(std::string_view text, int64_t& out);

/// Parses a floating-point number like strtold in the C locale, including "1e3", "0x1p3" and "inf".
/// Rejects surrounding whitespace, NaN, overflow and underflow.
[[nodiscard]] bool ParseLongDouble(std::string_view text, long double& out);

/// Parses a score by the rules of ParseLongDouble.
[[nodiscard]] bool ParseDouble(std::string_view text, double& out);
/// Parses a score bound or a SORT weight, for which Redis is more lenient: an empty string is 0,
/// leading whitespace is allowed, a NUL ends the input, and overflow yields infinity.
[[nodiscard]] bool ParseLooseDouble(std::string_view text, double& out);

/// Formats `value` like INCRBYFLOAT and HINCRBYFLOAT: %.17Lf without trailing zeros, never "-0".
[[nodiscard]] std::string FormatLongDouble(long double value);

}  // namespace cloakroom
