#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Parses a size such as "64mb", which is 67108864. The units are those of Redis's configuration.
/// False: the text is wrong, or the number too large.
[[nodiscard]] bool ParseMemory(std::string_view text, int64_t& bytes);

}  // namespace cloakroom
