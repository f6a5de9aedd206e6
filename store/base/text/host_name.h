#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace cloakroom {

/// Returns why `host` is not a valid address or host name, phrased as the end of a sentence, or an
/// empty string if it may be valid. UTF-8 names are allowed.
[[nodiscard]] std::string_view HostNameFault(std::string_view host);

struct HostAndPort {
  std::string_view host;
  uint16_t port = 0;
};

/// Splits "host:port". An IPv6 address is in brackets: "[::1]:6379".
///   returns  nullopt if the text has another form, or the port is not 1 to 65535
[[nodiscard]] std::optional<HostAndPort> SplitHostPort(std::string_view text);

}  // namespace cloakroom
