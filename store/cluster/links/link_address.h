#pragma once

#include <string>
#include <string_view>

#include "store/env/network.h"

namespace cloakroom {

/// Whether `host` is a loopback address or "localhost". Does not resolve names.
[[nodiscard]] bool IsLoopbackHost(std::string_view host);

/// Parses "10.0.0.2:7100" or "[::1]:7100", the formats of Stream::Info.
[[nodiscard]] PeerAddress ParsePeer(std::string_view text);

/// The inverse of ParsePeer.
[[nodiscard]] std::string AddressText(const PeerAddress& address);

}  // namespace cloakroom
