#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Summarizes a User-Agent header as "Firefox on Windows", or as only the browser or OS. If it
/// recognizes neither, as in "curl/8.5.0", it returns the input unchanged. The result is
/// therefore untrusted text, which the caller must escape.
[[nodiscard]] std::string DescribeAgent(std::string_view user_agent);

}  // namespace cloakroom
