#pragma once

#include <absl/time/time.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"

namespace cloakroom {

/// How to read a date such as 01/02/2024.
enum class DateOrder : uint8_t { kUnknown, kDayFirst, kMonthFirst };
/// The unit of a numeric time. kDays counts from 1899-12-30, as spreadsheets do.
enum class TimeUnit : uint8_t { kBySize, kSeconds, kMilliseconds, kDays };

struct TimeOptions {
  DateOrder order = DateOrder::kUnknown;
  TimeUnit unit = TimeUnit::kBySize;
  absl::TimeZone zone{};  // of times without an offset; UTC by default
};

/// What a date reveals about the order of day and month in its column.
enum class OrderShown : uint8_t {
  kNothing,     // 2024-02-01, 1 Feb 2024, 02/02/2024
  kDayFirst,    // 31/12/2024
  kMonthFirst,  // 12/31/2024
  kUsuallyDay,  // 01.02.2024
  kAmbiguous,   // 01/02/2024
};

struct ParsedTime {
  TimeMs unix_ms = 0;  // assumes day first, unless the text or the options say otherwise
  OrderShown shown = OrderShown::kNothing;
};

/// Parses a time in the formats that databases and spreadsheets use.
///   errors  kInvalid  the message completes a sentence whose subject is `text`
/// Fails with kNotFound for a well-formed date that does not exist, and otherwise with kInvalid.
[[nodiscard]] Result<ParsedTime> ParseTime(std::string_view text, const TimeOptions& options);

/// Formats a time as "2024-12-31T13:05:00.000Z".
[[nodiscard]] std::string IsoTime(TimeMs unix_ms);

}  // namespace cloakroom
