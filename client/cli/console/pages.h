#pragma once

#include <string_view>

namespace cloakroom::console {

/// The contents of a file of pages/, such as "/main.js". Empty: there is none. CMakeLists.txt
/// writes the definition.
[[nodiscard]] std::string_view PageFile(std::string_view name);

}  // namespace cloakroom::console
