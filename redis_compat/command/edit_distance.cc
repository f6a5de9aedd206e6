#include "redis_compat/command/edit_distance.h"

#include <algorithm>
#include <string>
#include <utility>

#include "redis_compat/command/args.h"

namespace cloakroom {
namespace {

constexpr size_t kTypedBytesMax = 64;  // no command or option has a longer name
constexpr size_t kStemBytesMin = 7;

bool Same(char a, char b) { return EqualsIgnoreCase({&a, 1}, {&b, 1}); }

size_t ErrorsMax(size_t letters) { return letters <= 5 ? 1 : letters <= 12 ? 2 : 3; }

/// Whether one word is a prefix of the other, and at least kStemBytesMin bytes long.
bool ShareStem(std::string_view a, std::string_view b) {
  const size_t bytes = std::min(a.size(), b.size());
  return bytes >= kStemBytesMin && EqualsIgnoreCase(a.substr(0, bytes), b.substr(0, bytes));
}

}  // namespace

// Computes the edit distance matrix row by row. The last row holds the distances to the whole name.
std::vector<size_t> EditDistances(std::string_view typed, std::string_view name) {
  std::vector<size_t> before;
  std::vector<size_t> above(typed.size() + 1);
  for (size_t i = 0; i <= typed.size(); ++i) above[i] = i;
  for (size_t n = 1; n <= name.size(); ++n) {
    std::vector<size_t> row{n};
    for (size_t w = 1; w <= typed.size(); ++w) {
      const bool same = Same(name[n - 1], typed[w - 1]);
      size_t least = std::min({row[w - 1] + 1, above[w] + 1, above[w - 1] + (same ? 0 : 1)});
      if (n > 1 && w > 1 && Same(name[n - 1], typed[w - 2]) && Same(name[n - 2], typed[w - 1]))
        least = std::min(least, before[w - 2] + 1);
      row.push_back(least);
    }
    before = std::exchange(above, std::move(row));
  }
  return above;
}

std::string_view NearestName(std::string_view given, const std::vector<std::string_view>& names) {
  std::string typed(given.substr(0, kTypedBytesMax));
  std::replace(typed.begin(), typed.end(), '_', '-');
  std::string_view nearest;
  size_t fewest = SIZE_MAX;
  for (const std::string_view name : names) {
    const size_t errors = EditDistances(typed, name).back();
    if (errors >= fewest || (errors > ErrorsMax(typed.size()) && !ShareStem(typed, name))) continue;
    nearest = name;
    fewest = errors;
  }
  return nearest;
}

}  // namespace cloakroom
