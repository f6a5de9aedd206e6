#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace cloakroom {

/// How many typing errors lie between `name` and each beginning of `word`: element n is for the
/// first n letters. An error is a letter that is wrong, missing, added or swapped with the next.
/// Case does not matter.
[[nodiscard]] std::vector<size_t> EditDistances(std::string_view word, std::string_view name);

/// The one of `names` that was probably meant by `word`. Empty: none is near. Of equally near names
/// the first one is taken.
///   "prot" -> "port"; "max_memory" -> "maxmemory"; "requirepassword" -> "requirepass"
[[nodiscard]] std::string_view NearestName(std::string_view word,
                                           const std::vector<std::string_view>& names);

}  // namespace cloakroom
