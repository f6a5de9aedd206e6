#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace cloakroom {

/// Element n is the edit distance between `name` and the first n letters of `typed`, ignoring case.
/// An edit is a letter that is wrong, missing, added or swapped with the next.
[[nodiscard]] std::vector<size_t> EditDistances(std::string_view typed, std::string_view name);

/// The name that `given` most likely misspells, or empty if none is close. Ties go to the first.
///   "prot" -> "port"; "max_memory" -> "maxmemory"; "requirepassword" -> "requirepass"
[[nodiscard]] std::string_view NearestName(std::string_view given,
                                           const std::vector<std::string_view>& names);

}  // namespace cloakroom
