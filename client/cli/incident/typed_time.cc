#include "client/cli/incident/typed_time.h"

#include <algorithm>
#include <ctime>
#include <string>
#include <utility>

#include "client/cli/format/dates.h"
#include "client/cli/format/folded_text.h"
#include "client/cli/format/time_text.h"
#include "store/base/text/memory_size.h"

namespace cloakroom::incident {
namespace {

/// Parses a time with the offset that the C library gives it. absl::LocalTimeZone would silently
/// use UTC if TZ holds a rule, such as CET-1CEST.
Result<ParsedTime> ParseLocalTime(std::string_view text) {
  tzset();
  Result<ParsedTime> time = ParseTime(text, {});
  // The second round corrects the offset near a change of the clocks.
  for (int round = 0; time && round < 2; ++round) {
    const std::time_t seconds = time->unix_ms / 1000;
    std::tm local{};
    localtime_r(&seconds, &local);
    time = ParseTime(text, {.zone = absl::FixedTimeZone(static_cast<int>(local.tm_gmtoff))});
  }
  return time;
}

/// Parses a local date, which may end with the local time zone's abbreviation. Other abbreviations
/// are ambiguous.
Result<ParsedTime> ParseLocalDate(const std::string& folded) {
  Result<ParsedTime> whole = ParseLocalTime(folded);
  const size_t space = folded.rfind(' ');
  if (whole || space == folded.npos) return whole;
  const Result<ParsedTime> head = ParseLocalTime(folded.substr(0, space));
  return head && Folded(DescribeDate(head->unix_ms)).ends_with(folded.substr(space)) ? head : whole;
}

}  // namespace

Result<TimeMs> ParseTypedSpan(std::string_view text) {
  // The unit "m" is not accepted, because "6m" could mean minutes or months.
  constexpr std::pair<std::string_view, std::string_view> kLongUnits[] = {
      {"sec", "s"},  {"second", "s"}, {"min", "min"}, {"minute", "min"},
      {"hour", "h"}, {"day", "d"},    {"week", "w"}};
  const std::string folded = Folded(text);
  const size_t digits = std::min(folded.find_first_not_of("0123456789"), folded.size());
  std::string unit = Folded(folded.substr(digits));
  for (const auto& [name, brief] : kLongUnits)
    if (unit == name || unit == std::string(name) + 's') unit = brief;
  TimeMs span_ms = 0;
  if (!ParseDuration(folded.substr(0, digits) + unit, span_ms))
    return Fail(Code::kInvalid, "is not a duration, such as 90s, 30min, 2h, 7d or 2w");
  return span_ms;
}

Result<TypedTime> ParseTypedTime(std::string_view text) {
  constexpr std::string_view kAgo = " ago";
  const std::string folded = Folded(text);
  if (folded == "now") return TypedTime{0, true};
  const size_t age_size = folded.size() - (folded.ends_with(kAgo) ? kAgo.size() : 0);
  if (const Result<TimeMs> age = ParseTypedSpan(folded.substr(0, age_size)))
    return TypedTime{*age, true};
  const Result<ParsedTime> date = ParseLocalDate(folded);
  if (date && date->shown == OrderShown::kNothing) return TypedTime{date->unix_ms};
  if (date) return Fail(Code::kInvalid, "is ambiguous: begin with the year, as in 2026-12-31");
  if (date.error().code == Code::kNotFound) return Fail(Code::kInvalid, date.error().message);
  return Fail(Code::kInvalid,
              "is not a time, such as 2026-12-31, 2026-12-31T13:05 (local), 2026-12-31T13:05:00Z, "
              "a unix time, now, or an age: 90s, 30min, 2h, 7d");
}

}  // namespace cloakroom::incident
