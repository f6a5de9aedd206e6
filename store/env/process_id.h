#pragma once

#include <array>
#include <string>

#include "store/base/format.h"
#include "store/env/random.h"

namespace cloakroom {

/// Generates a random process id of 40 hex digits.
[[nodiscard]] inline std::string RandomProcessId(Random& random) {
  std::array<char, 20> id{};
  random.Fill(id.data(), id.size());
  return HexText({id.data(), id.size()});
}

}  // namespace cloakroom
