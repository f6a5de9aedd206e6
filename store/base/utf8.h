#pragma once

#include <string_view>

namespace cloakroom {

/// Whether `text` is well-formed UTF-8.
[[nodiscard]] bool IsUtf8(std::string_view text);

}  // namespace cloakroom
