#include "client/cli/format/dates.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

#include "client/cli/format/folded_text.h"
#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr TimeMs kMsOfMinute = 60'000;
constexpr TimeMs kMsOfHour = 60 * kMsOfMinute;
constexpr TimeMs kMsOfDay = 24 * kMsOfHour;

tl::unexpected<Error> NotATime() {
  return Fail(Code::kInvalid, "is not a time, such as 2024-12-31 13:05:00+01 or 1735646700");
}

/// Consumes tokens from the front of a string.
struct Scanner {
  std::string_view rest;

  bool Skip(std::string_view word) {
    if (!rest.starts_with(word)) return false;
    rest.remove_prefix(word.size());
    return true;
  }
  void SkipSpaces() {
    while (Skip(" ") || Skip("\xC2\xA0") || Skip("\xE2\x80\xAF")) continue;
  }
  std::string_view While(bool (*fits)(unsigned char), size_t most = SIZE_MAX) {
    size_t size = 0;
    while (size < std::min(rest.size(), most) && fits(rest[size])) ++size;
    return std::exchange(rest, rest.substr(size)).substr(0, size);
  }
  std::string_view Digits(size_t most = SIZE_MAX) { return While(absl::ascii_isdigit, most); }
};

/// Parses a number of 1 to 9 digits. Returns -1 for any other length.
int ValueOf(std::string_view digits) {
  if (digits.empty() || digits.size() > 9) return -1;
  int value = 0;
  for (const char digit : digits) value = value * 10 + (digit - '0');
  return value;
}

struct TimeOfDay {
  TimeMs ms = 0;
  bool has_offset = false;
  TimeMs offset_ms = 0;
};

/// Parses an optional UTC offset, such as z, utc, +01, -0530 or gmt+05:30.
bool ReadOffset(Scanner& in, TimeOfDay& time) {
  time.has_offset = in.Skip("z") || in.Skip("utc") || in.Skip("gmt");
  const int sign = in.Skip("+") ? 1 : in.Skip("-") ? -1 : 0;
  if (sign == 0) return true;
  const int hours = ValueOf(in.Digits(2));
  in.Skip(":");
  const int minutes = std::max(ValueOf(in.Digits(2)), 0);
  time.has_offset = true;
  time.offset_ms = sign * (hours * kMsOfHour + minutes * kMsOfMinute);
  return hours >= 0 && hours < 24 && minutes < 60;
}

/// Parses a time of day, such as 13:05, 1:05:09.25 pm or 130509, with an optional UTC offset.
std::optional<TimeOfDay> ReadTimeOfDay(Scanner& in) {
  int hour = ValueOf(in.Digits(2));
  const bool has_colons = in.Skip(":");
  const int minute = ValueOf(in.Digits(2));
  const int second = !has_colons || in.Skip(":") ? ValueOf(in.Digits(2)) : 0;
  std::string fraction(in.Skip(".") || in.Skip(",") ? in.Digits() : "");
  fraction.resize(3, '0');
  in.SkipSpaces();
  const bool is_pm = in.Skip("pm") || in.Skip("p.m.");
  if (is_pm || in.Skip("am") || in.Skip("a.m.")) {
    if (hour < 1 || hour > 12) return std::nullopt;
    hour = hour % 12 + (is_pm ? 12 : 0);
  }
  in.SkipSpaces();
  TimeOfDay time;
  time.ms = hour * kMsOfHour + minute * kMsOfMinute + second * TimeMs{1000} + ValueOf(fraction);
  if (hour < 0 || minute < 0 || minute > 59 || second < 0 || second > 60 || time.ms > kMsOfDay ||
      !ReadOffset(in, time))
    return std::nullopt;
  return time;
}

/// Returns the number of an English or German month name, which may be abbreviated, or 0 if it is
/// unknown.
int MonthNamed(std::string_view word) {
  constexpr std::array<std::string_view, 24> kNames = {
      "january", "february", "march",     "april",   "may",      "june",
      "july",    "august",   "september", "october", "november", "december",
      "januar",  "februar",  "märz",      "april",   "mai",      "juni",
      "juli",    "august",   "september", "oktober", "november", "dezember"};
  for (size_t i = 0; word.size() >= 3 && i < kNames.size(); ++i)
    if (kNames[i].starts_with(word)) return static_cast<int>(i % 12 + 1);
  return 0;
}

bool IsFiller(std::string_view word) {
  constexpr std::array<std::string_view, 7> kDays = {"monday", "tuesday",  "wednesday", "thursday",
                                                     "friday", "saturday", "sunday"};
  constexpr std::array<std::string_view, 7> kOthers = {"t", "st", "nd", "rd", "th", "at", "of"};
  return std::ranges::find(kOthers, word) != kOthers.end() ||
         std::ranges::any_of(
             kDays, [word](auto day) { return word.size() >= 3 && day.starts_with(word); });
}

/// The parts of a date, in the order in which they were written.
struct DateParts {
  std::vector<std::string_view> numbers;
  int named_month = 0;
  bool has_dots = false;

  bool Add(std::string_view text) {
    for (Scanner in{text}; in.SkipSpaces(), !in.rest.empty();) {
      if (const std::string_view digits = in.Digits(); !digits.empty()) {
        numbers.push_back(digits);
      } else if (in.Skip(".")) {
        has_dots = true;
      } else if (!in.Skip("-") && !in.Skip("/") && !in.Skip(",")) {
        const std::string_view word = in.While(
            [](unsigned char c) { return absl::ascii_isalpha(c) || c == 0xC3 || c == 0xA4; });
        if (IsFiller(word)) continue;
        if (named_month != 0 || (named_month = MonthNamed(word)) == 0) return false;
      }
    }
    return true;
  }
};

struct Date {
  int year = 0;
  int month = 0;
  int day = 0;
  OrderShown shown = OrderShown::kNothing;
};

/// Parses a year. Two-digit years are mapped to the range 1970 to 2069.
int YearOf(std::string_view digits) {
  const int year = ValueOf(digits);
  return digits.size() != 2 ? year : year + (year < 70 ? 2000 : 1900);
}

Result<Date> DateOf(const DateParts& parts, DateOrder order) {
  const std::vector<std::string_view>& n = parts.numbers;
  if (parts.named_month != 0) {
    if (n.size() != 2) return NotATime();
    const size_t year = n[0].size() > 2 ? 0 : 1;
    return Date{YearOf(n[year]), parts.named_month, ValueOf(n[1 - year])};
  }
  if (n.size() == 1 && n[0].size() == 8)
    return Date{ValueOf(n[0].substr(0, 4)), ValueOf(n[0].substr(4, 2)), ValueOf(n[0].substr(6))};
  if (n.size() != 3) return NotATime();
  if (n[0].size() > 2) return Date{ValueOf(n[0]), ValueOf(n[1]), ValueOf(n[2])};
  Date date{YearOf(n[2]), ValueOf(n[1]), ValueOf(n[0])};
  if (date.day > 12)
    date.shown = OrderShown::kDayFirst;
  else if (date.month > 12)
    date.shown = OrderShown::kMonthFirst;
  else if (date.day != date.month)
    date.shown = parts.has_dots ? OrderShown::kUsuallyDay : OrderShown::kAmbiguous;
  if (order == DateOrder::kMonthFirst ||
      (order == DateOrder::kUnknown && date.shown == OrderShown::kMonthFirst))
    std::swap(date.day, date.month);
  return date;
}

/// Converts `shown_ms`, a wall-clock time in the selected time zone, to Unix time. A time that the
/// clocks skip or repeat has the offset from before their change.
TimeMs InZone(TimeMs shown_ms, const TimeOptions& options) {
  return absl::ToUnixMillis(options.zone.At(absl::CivilSecond() + shown_ms / 1000).pre) +
         shown_ms % 1000;
}

Result<ParsedTime> ReadWritten(std::string_view text, const TimeOptions& options) {
  // Drop the time zone name that JavaScript appends in parentheses.
  if (text.ends_with(')')) text = text.substr(0, text.rfind('('));
  size_t start = std::min(text.find(':'), text.size());
  while (start < text.size() && start > 0 && absl::ascii_isdigit(text[start - 1])) --start;
  // Recognize the ISO 8601 basic format, such as 20241231t1305.
  if (Scanner basic{text}; start == text.size() && basic.Digits(8).size() == 8)
    start = std::min<size_t>(text.size(), basic.Skip("t") ? 9 : 8);
  Scanner in{text.substr(start)};
  const std::optional<TimeOfDay> time = in.rest.empty() ? TimeOfDay() : ReadTimeOfDay(in);
  DateParts parts;
  if (!time || !parts.Add(text.substr(0, start)) || !parts.Add(in.rest)) return NotATime();
  TRY(const Date date, DateOf(parts, options.order));
  const std::chrono::year_month_day day(std::chrono::year(date.year),
                                        std::chrono::month(static_cast<unsigned>(date.month)),
                                        std::chrono::day(static_cast<unsigned>(date.day)));
  if (date.year < 0 || date.year > 20'000 || date.month < 1 || date.month > 12 || date.day < 1 ||
      date.day > 31 || !day.ok())
    return Fail(Code::kNotFound, "is not a date: there is no day {} in month {} of {}", date.day,
                date.month, date.year);
  const TimeMs shown = std::chrono::sys_days(day).time_since_epoch().count() * kMsOfDay + time->ms;
  return ParsedTime{time->has_offset ? shown - time->offset_ms : InZone(shown, options),
                    date.shown};
}

Result<ParsedTime> ReadCounted(long double count, const TimeOptions& options) {
  constexpr long double kSpreadsheetDayOf1970 = 25569;
  if (count > 1e19L) return NotATime();
  if (options.unit == TimeUnit::kDays) {
    const long double ms = std::min(count - kSpreadsheetDayOf1970, 1e7L) * kMsOfDay;
    return ParsedTime{InZone(std::llround(ms / 1000) * 1000, options)};
  }
  if (options.unit == TimeUnit::kBySize && count >= kSpreadsheetDayOf1970 && count < 80'000)
    return Fail(Code::kInvalid,
                "may be a spreadsheet date or a unix time; specify it with --time-unit");
  // A Unix time before 1973 is implausible. 0 is allowed, because it is a common default.
  if (options.unit == TimeUnit::kBySize && count > 0 && count < 1e8L)
    return Fail(
        Code::kInvalid,
        "is not a complete date, and too small for a unix time; --time-unit s reads it as one");
  long double ms = options.unit == TimeUnit::kMilliseconds ? count : count * 1000;
  // Read a Unix time as seconds unless it would be after the year 5138; then try smaller units.
  while (options.unit == TimeUnit::kBySize && ms >= 1e14L) ms /= 1000;
  return ParsedTime{static_cast<TimeMs>(std::min(ms + 1e-4L, 1e18L))};
}

Result<ParsedTime> ReadAnyTime(std::string text, const TimeOptions& options) {
  Scanner in{text};
  const size_t digits = in.Digits().size();
  const bool is_whole = in.rest.empty();
  const bool has_fraction = (in.Skip(".") || in.Skip(",")) && !in.Digits().empty();
  if (digits > 0 && in.Skip("e+"))
    return Fail(Code::kInvalid, "has been rounded by a spreadsheet; format the column as text");
  if (digits == 0 || !(is_whole || (has_fraction && in.rest.empty())))
    return ReadWritten(text, options);
  if (is_whole && (digits == 8 || digits == 14) && options.unit == TimeUnit::kBySize &&
      (text.starts_with("19") || text.starts_with("20")))
    if (Result<ParsedTime> written = ReadWritten(text, options)) return written;
  std::ranges::replace(text, ',', '.');
  long double count = 0;
  if (!ParseLongDouble(text, count)) return NotATime();
  return ReadCounted(count, options);
}

}  // namespace

Result<ParsedTime> ParseTime(std::string_view text, const TimeOptions& options) {
  TRY(const ParsedTime time, ReadAnyTime(Folded(text), options));
  if (time.unix_ms < 0 || time.unix_ms > kDeadlineMax)
    return Fail(Code::kInvalid, "is out of range, must be from 1970 to 10889");
  return time;
}

std::string IsoTime(TimeMs unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms),
                          absl::UTCTimeZone());
}

}  // namespace cloakroom
