#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Whether `json` is nested so deeply that a recursive traversal could overflow the stack.
[[nodiscard]] bool IsJsonTooDeep(std::string_view json);
/// Rewrites JSON with \u escapes for all characters that could control a terminal.
[[nodiscard]] std::string WithPrintableJson(std::string_view line);

}  // namespace cloakroom
