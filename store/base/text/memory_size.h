#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Parses a size such as "64mb", which is 67108864. The units are those of Redis's configuration.
/// False: the text is wrong, or the number too large.
[[nodiscard]] bool ParseMemory(std::string_view text, int64_t& bytes);

/// Parses a time such as "12h" into milliseconds, as ParseMemory does a size. The units are s, min,
/// h, d and w.
[[nodiscard]] bool ParseSpan(std::string_view text, int64_t& span_ms);

}  // namespace cloakroom
