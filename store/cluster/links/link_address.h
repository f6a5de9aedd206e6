#pragma once

#include <string>
#include <string_view>

#include "store/env/network.h"

namespace cloakroom {

/// Whether `host` is by its form an address of the machine itself, or "localhost".
[[nodiscard]] bool IsLoopbackHost(std::string_view host);

/// The parts of "10.0.0.2:7100" or "[::1]:7100", as Stream::Info has them.
[[nodiscard]] PeerAddress ParsePeer(std::string_view text);

/// An address in these forms.
[[nodiscard]] std::string AddressText(const PeerAddress& address);

}  // namespace cloakroom
