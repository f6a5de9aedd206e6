#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cloakroom::tables {

using ArgList = std::vector<std::string_view>;

/// Encodes a command in RESP.
[[nodiscard]] std::string Request(const ArgList& args);
/// Decodes the output of Request. The returned arguments point into `request`.
[[nodiscard]] ArgList ArgsOf(std::string_view request);

}  // namespace cloakroom::tables
