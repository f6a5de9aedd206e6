#include "client/cli/format/time_text.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <ctime>

namespace cloakroom {

std::string DescribeDate(TimeMs at) {
  const std::time_t seconds = at / 1000;
  std::tm local{};
  if (localtime_r(&seconds, &local) == nullptr) return std::to_string(at);
  std::array<char, 64> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%F %T %Z", &local)};
}

std::string DescribeDistance(TimeMs at, TimeMs now) {
  struct Unit {
    double seconds;
    const char* name;
  };
  constexpr Unit kUnits[] = {
      {365.25 * 86400, "years"}, {86400, "days"}, {3600, "h"}, {60, "min"}, {1, "s"}};
  const double seconds = std::abs(static_cast<double>(at) - static_cast<double>(now)) / 1000;
  for (const Unit& unit : kUnits) {
    // Use a unit only for values of about 2 or more, because "1 h" is too coarse for 89 minutes.
    if (seconds < 1.95 * unit.seconds) continue;
    const std::string span = fmt::format("{:.0f} {}", seconds / unit.seconds, unit.name);
    return at > now ? "in " + span : span + " ago";
  }
  return "just now";
}

}  // namespace cloakroom
