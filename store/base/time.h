#pragma once

#include <cstdint>

namespace cloakroom {

/// Milliseconds: an instant by the wall clock or in store time, or a span.
using TimeMs = int64_t;

/// The deadline of an entry that never expires.
inline constexpr TimeMs kNoDeadline = 0;

/// The largest deadline an entry can hold: 48 bits of milliseconds, the year 10889.
inline constexpr TimeMs kDeadlineMax = (int64_t{1} << 48) - 1;

/// The earlier of two deadlines, of which either may be kNoDeadline.
[[nodiscard]] constexpr TimeMs Earlier(TimeMs a, TimeMs b) {
  return a == kNoDeadline || (b != kNoDeadline && b < a) ? b : a;
}

/// Converts an instant of the wall clock to a clock that is `ahead_ms` behind it. kNoDeadline and
/// kDeadlineMax are no instants, and stay as they are.
[[nodiscard]] constexpr TimeMs FromWall(TimeMs wall, TimeMs ahead_ms) {
  if (ahead_ms == 0 || wall <= 0 || wall >= kDeadlineMax) return wall;
  return wall > ahead_ms ? wall - ahead_ms : 1;
}
/// Converts an instant of that clock back to the wall clock.
[[nodiscard]] constexpr TimeMs ToWall(TimeMs time, TimeMs ahead_ms) {
  return FromWall(time, -ahead_ms);
}

}  // namespace cloakroom
