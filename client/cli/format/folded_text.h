#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Strips leading and trailing spaces, tabs, line endings and no-break spaces.
[[nodiscard]] std::string_view Stripped(std::string_view text);
/// Returns `text` stripped and in lower case.
[[nodiscard]] std::string Folded(std::string_view text);

}  // namespace cloakroom
