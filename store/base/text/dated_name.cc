#include "store/base/text/dated_name.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "store/base/number.h"

namespace cloakroom {
namespace {

/// The date and time specifiers allowed in a file name, from year to second.
constexpr std::string_view kDateUnits = "YmdHMS";
constexpr std::string_view kTaken = "%Y %m %d %H %M %S %F and %%";

/// The date and time fields of a file name. A missing field defaults to its minimum value.
using Fields = std::array<int64_t, kDateUnits.size()>;
constexpr Fields kEarliest = {1970, 1, 1, 0, 0, 0};

constexpr size_t DigitsOf(char unit) { return unit == 'Y' ? 4 : 2; }

Fields FieldsOf(TimeMs time) {
  const std::chrono::sys_time<std::chrono::milliseconds> at{std::chrono::milliseconds(time)};
  const auto day = std::chrono::floor<std::chrono::days>(at);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(at - day);
  return {int{date.year()},      unsigned{date.month()},  unsigned{date.day()},
          clock.hours().count(), clock.minutes().count(), clock.seconds().count()};
}

/// Converts `fields` to a timestamp. An invalid date yields an unspecified time.
TimeMs TimeFrom(const Fields& fields) {
  const std::chrono::year_month_day date{std::chrono::year(static_cast<int>(fields[0])),
                                         std::chrono::month(static_cast<unsigned>(fields[1])),
                                         std::chrono::day(static_cast<unsigned>(fields[2]))};
  const auto time = std::chrono::sys_days(date).time_since_epoch() + std::chrono::hours(fields[3]) +
                    std::chrono::minutes(fields[4]) + std::chrono::seconds(fields[5]);
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

}  // namespace

Result<DatedName> DatedName::ParseAny(std::string_view pattern) {
  DatedName name;
  const auto add = [&name](char unit) { name.parts_.push_back({unit, ""}); };
  while (!pattern.empty()) {
    const size_t percent = std::min(pattern.find('%'), pattern.size());
    name.AddText(pattern.substr(0, percent));
    pattern.remove_prefix(percent);
    if (pattern.empty()) break;
    const std::string_view conversion = pattern.substr(0, 2);
    pattern.remove_prefix(conversion.size());
    if (conversion == "%%") {
      name.AddText("%");
    } else if (conversion == "%F") {
      add('Y');
      name.AddText("-");
      add('m');
      name.AddText("-");
      add('d');
    } else if (conversion.size() == 2 && kDateUnits.find(conversion[1]) != kDateUnits.npos) {
      add(conversion[1]);
    } else {
      return Fail(Code::kInvalid, "'{}' is not a supported date placeholder, use {}", conversion,
                  kTaken);
    }
  }
  return name;
}

Result<DatedName> DatedName::Parse(std::string_view pattern) {
  TRY(DatedName name, ParseAny(pattern));
  std::string given;
  for (const Part& part : name.parts_)
    if (part.unit != 0) given += part.unit;
  if (given.empty())
    return Fail(Code::kInvalid, "KEEP needs a name with the date, such as nightly-%Y%m%d.img");
  const size_t smallest = kDateUnits.find_last_of(given);
  for (const char unit : kDateUnits.substr(0, smallest))
    if (given.find(unit) == given.npos)
      return Fail(Code::kInvalid,
                  "a name with %{} but no %{} does not show which backup is the newest",
                  kDateUnits[smallest], unit);
  return name;
}

void DatedName::AddText(std::string_view text) {
  if (text.empty()) return;
  if (parts_.empty() || parts_.back().unit != 0) parts_.emplace_back();
  parts_.back().text += text;
}

std::string DatedName::At(TimeMs time) const {
  const Fields fields = FieldsOf(time);
  std::string name;
  for (const Part& part : parts_)
    name += part.unit == 0
                ? part.text
                : fmt::format("{:0{}}", fields[kDateUnits.find(part.unit)], DigitsOf(part.unit));
  return name;
}

// Formatting the parsed time must reproduce `name`. This rejects dates such as February 31, and
// names that give one field two different values.
std::optional<TimeMs> DatedName::TimeOf(std::string_view name) const {
  Fields fields = kEarliest;
  std::string_view rest = name;
  for (const Part& part : parts_) {
    const size_t size = part.unit == 0 ? part.text.size() : DigitsOf(part.unit);
    const std::string_view piece = rest.substr(0, size);
    if (piece.size() < size) return std::nullopt;
    rest.remove_prefix(size);
    if (part.unit == 0) continue;
    int64_t& field = fields[kDateUnits.find(part.unit)];
    field = 0;
    for (const char digit : piece) {
      if (digit < '0' || digit > '9') return std::nullopt;
      field = 10 * field + (digit - '0');
    }
  }
  const TimeMs time = TimeFrom(fields);
  return At(time) == name ? std::optional(time) : std::nullopt;
}

}  // namespace cloakroom
