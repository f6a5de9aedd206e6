#pragma once

#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom::incident {

/// An instant, which may be relative to a clock that has not been read yet.
struct TypedTime {
  TimeMs ms = 0;
  bool is_age = false;

  /// The unix time, given that of the present.
  [[nodiscard]] TimeMs At(TimeMs now) const { return !is_age ? ms : now > ms ? now - ms : 0; }
};

/// Parses a duration such as "2h", "90 min" or "3 days" into milliseconds.
///   errors  kInvalid  the message completes a sentence whose subject is `text`
[[nodiscard]] Result<TimeMs> ParseTypedSpan(std::string_view text);

/// Parses "now", an age such as "2h" or "2h ago", a unix time, or a date with an optional time and
/// offset. Without an offset, the time is local. The output of DescribeDate is accepted.
///   errors  kInvalid  the message completes a sentence whose subject is `text`
[[nodiscard]] Result<TypedTime> ParseTypedTime(std::string_view text);

}  // namespace cloakroom::incident
