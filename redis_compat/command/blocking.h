#pragma once

#include <cmath>
#include <cstddef>
#include <string_view>

#include "redis_compat/command/args.h"
#include "redis_compat/command/registry.h"
#include "store/base/number.h"
#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// Longer timeouts are clamped to this value, about 3,000 years.
inline constexpr TimeMs kTimeoutMaxMs = 100'000'000'000'000;

/// The index of the timeout argument of a kBlocking command.
[[nodiscard]] inline size_t TimeoutArgOf(const CommandSpec& spec, Args args) {
  return spec.keys.count_arg != 0 ? 1 : args.size() - 1;
}

/// Parses a timeout in seconds and returns it in milliseconds. 0 means no timeout.
[[nodiscard]] inline Result<TimeMs> ParseTimeout(std::string_view arg) {
  long double seconds = 0;
  if (!ParseLongDouble(arg, seconds))
    return Fail(Code::kInvalid, "timeout is not a float or out of range");
  const long double ms = std::ceil(seconds * 1000);
  // Redis reports a timeout that overflows as negative.
  if (ms < 0 || ms >= 0x1p63L) return Fail(Code::kInvalid, "timeout is negative");
  return ms < kTimeoutMaxMs ? static_cast<TimeMs>(ms) : kTimeoutMaxMs;
}

}  // namespace cloakroom
