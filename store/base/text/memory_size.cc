#include "store/base/text/memory_size.h"

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

namespace cloakroom {
namespace {

using Unit = std::pair<std::string_view, int64_t>;

bool ParseWithUnit(std::string_view text, std::span<const Unit> units, int64_t& result) {
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  int64_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + digits, number);
  if (digits == 0 || error != std::errc{}) return false;
  const auto same_letter = [](char given, char lower) { return (given | 0x20) == lower; };
  for (const auto& [unit, factor] : units)
    if (std::ranges::equal(text.substr(digits), unit, same_letter))
      return !__builtin_mul_overflow(number, factor, &result);
  return false;
}

}  // namespace

bool ParseMemory(std::string_view text, int64_t& bytes) {
  constexpr Unit kUnits[] = {
      {"", 1},
      {"b", 1},
      {"k", 1000},
      {"kb", 1024},
      {"m", 1000 * 1000},
      {"mb", 1024 * 1024},
      {"g", int64_t{1000} * 1000 * 1000},
      {"gb", int64_t{1024} * 1024 * 1024},
  };
  return ParseWithUnit(text, kUnits, bytes);
}

bool ParseDuration(std::string_view text, int64_t& span_ms) {
  constexpr Unit kUnits[] = {
      {"s", 1000}, {"min", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}, {"w", 604'800'000}};
  return ParseWithUnit(text, kUnits, span_ms);
}

}  // namespace cloakroom
