#pragma once

#include <string_view>

namespace cloakroom::console {

/// Returns the contents of a file in pages/, such as "/main.js", or an empty string if there is
/// no such file. The build generates the definition.
[[nodiscard]] std::string_view PageFile(std::string_view name);

}  // namespace cloakroom::console
