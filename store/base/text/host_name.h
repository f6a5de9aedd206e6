#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace cloakroom {

/// Why `host` can be neither an address nor a host name, worded as the end of a sentence. Empty: it
/// may be one. Names in UTF-8 are allowed.
[[nodiscard]] std::string_view HostNameFault(std::string_view host);

struct HostAndPort {
  std::string_view host;
  uint16_t port = 0;
};

/// Splits "host:port". An IPv6 address is in brackets: "[::1]:6379".
///   returns  nullopt if the text has another form, or the port is not 1 to 65535
[[nodiscard]] std::optional<HostAndPort> SplitHostPort(std::string_view text);

}  // namespace cloakroom
