#include "store/snapshot/recover_until.h"

#include <chrono>
#include <cstdio>
#include <string_view>

#include "store/base/number.h"

namespace cloakroom {
namespace {

// A recovery target below this value is a sequence number rather than a timestamp.
constexpr int64_t kTimesFrom = 1'000'000'000'000;

/// Converts a time such as "2026-11-25 10:30:00.123" to Unix milliseconds.
std::optional<TimeMs> ParseTime(const std::string& text) {
  int year = 0;
  unsigned month = 0;
  unsigned day = 0;
  unsigned hour = 0;
  unsigned minute = 0;
  unsigned second = 0;
  int used = 0;
  char separator = 0;
  if (std::sscanf(text.c_str(), "%4d-%2u-%2u%c%2u:%2u:%2u%n", &year, &month, &day, &separator,
                  &hour, &minute, &second, &used) != 7 ||
      (separator != ' ' && separator != 'T'))
    return std::nullopt;
  const std::chrono::year_month_day date{std::chrono::year(year), std::chrono::month(month),
                                         std::chrono::day(day)};
  if (!date.ok() || hour > 23 || minute > 59 || second > 60) return std::nullopt;
  std::string_view rest = std::string_view(text).substr(static_cast<size_t>(used));
  int64_t ms = 0;
  if (rest.starts_with('.')) {
    if (rest.size() < 4 || !ParseInteger(std::string(1, '1').append(rest.substr(1, 3)), ms))
      return std::nullopt;
    ms -= 1000;
    rest.remove_prefix(4);
  }
  if (!rest.empty() && rest != "Z") return std::nullopt;
  const auto days = std::chrono::sys_days(date).time_since_epoch();
  const auto all = days + std::chrono::hours(hour) + std::chrono::minutes(minute) +
                   std::chrono::seconds(second) + std::chrono::milliseconds(ms);
  return std::chrono::duration_cast<std::chrono::milliseconds>(all).count();
}

}  // namespace

Result<RecoverUntil> ParseRecoverUntil(const std::string& text) {
  RecoverUntil until;
  int64_t number = 0;
  if (ParseInteger(text, number) && number > 0) {
    if (number < kTimesFrom)
      until.sequence = static_cast<uint64_t>(number);
    else
      until.time_ms = number;
    return until;
  }
  until.time_ms = ParseTime(text);
  if (until.time_ms) return until;
  return Fail(Code::kInvalid,
              "'{}' is neither a sequence number, nor unix milliseconds, nor a time "
              "such as '2026-11-25 10:30:00' (UTC)",
              text);
}

}  // namespace cloakroom
