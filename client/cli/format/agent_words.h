#pragma once

#include <string>
#include <string_view>

namespace cloakroom {

/// Names the browser and the system of a User-Agent header: "Firefox on Windows", or the one that
/// is known. An agent that names neither, such as "curl/8.5.0" or "Ana's iPhone", is returned as it
/// is. So the result may be a stranger's text, which the caller must escape.
[[nodiscard]] std::string AgentInWords(std::string_view user_agent);

}  // namespace cloakroom
