#include "store/base/memory_size.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace cloakroom {

bool ParseMemory(std::string_view text, int64_t& bytes) {
  const size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  constexpr std::pair<std::string_view, int64_t> kUnits[] = {
      {"", 1},
      {"b", 1},
      {"k", 1000},
      {"kb", 1024},
      {"m", 1000 * 1000},
      {"mb", 1024 * 1024},
      {"g", int64_t{1000} * 1000 * 1000},
      {"gb", int64_t{1024} * 1024 * 1024},
  };
  int64_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + digits, number);
  if (digits == 0 || error != std::errc{}) return false;
  const auto same_letter = [](char given, char lower) { return (given | 0x20) == lower; };
  for (const auto& [unit, factor] : kUnits)
    if (std::ranges::equal(text.substr(digits), unit, same_letter))
      return !__builtin_mul_overflow(number, factor, &bytes);
  return false;
}

}  // namespace cloakroom
