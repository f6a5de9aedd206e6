#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cloakroom {

/// How much of a user agent DeviceName reads.
inline constexpr size_t kNamedAgentBytesMax = 512;
inline constexpr size_t kDeviceNameBytesMax = 256;
inline constexpr std::string_view kUnknownDevice = "Unknown device";

/// Names the device that has sent a User-Agent header: "Firefox on Windows", or only the program
/// or the system. A single product such as "curl/8.5.0", or a text without one such as "Ana's
/// phone", is its own name.
///   returns a line of printable UTF-8 with 1 to kDeviceNameBytesMax bytes. The client chooses the
///           header, so a web page must escape the name.
[[nodiscard]] std::string DeviceName(std::string_view agent);

}  // namespace cloakroom
