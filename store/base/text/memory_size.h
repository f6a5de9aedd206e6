#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Parses a size with Redis's configuration units, such as "64mb" (67108864). Returns false on a
/// syntax error or overflow.
[[nodiscard]] bool ParseMemory(std::string_view text, int64_t& bytes);

/// Like ParseMemory, for a duration such as "12h". The units are s, min, h, d and w.
[[nodiscard]] bool ParseDuration(std::string_view text, int64_t& span_ms);

}  // namespace cloakroom
