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

/// Longer timeouts are shortened to this one, which is 3,000 years.
inline constexpr TimeMs kTimeoutMaxMs = 100'000'000'000'000;

/// The word of a command with kBlocking that is its timeout.
[[nodiscard]] inline size_t TimeoutWordOf(const CommandSpec& spec, Args args) {
  return spec.keys.count_word != 0 ? 1 : args.size() - 1;
}

/// Reads a timeout in seconds, and returns it in milliseconds. 0: there is none.
[[nodiscard]] inline Result<TimeMs> ParseTimeout(std::string_view word) {
  long double seconds = 0;
  if (!ParseLongDouble(word, seconds))
    return Fail(Code::kInvalid, "timeout is not a float or out of range");
  const long double ms = std::ceil(seconds * 1000);
  // Redis calls a timeout negative that overflows.
  if (ms < 0 || ms >= 0x1p63L) return Fail(Code::kInvalid, "timeout is negative");
  return ms < kTimeoutMaxMs ? static_cast<TimeMs>(ms) : kTimeoutMaxMs;
}

}  // namespace cloakroom
