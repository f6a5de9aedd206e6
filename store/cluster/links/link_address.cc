#include "store/cluster/links/link_address.h"

#include <fmt/format.h>

#include <charconv>
#include <cstddef>

namespace cloakroom {

bool IsLoopbackHost(std::string_view host) {
  const bool is_v4 = host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos;
  return is_v4 || host == "::1" || host == "localhost";
}

PeerAddress ParsePeer(std::string_view text) {
  PeerAddress address;
  const size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, colon);
  if (colon != text.npos)
    std::from_chars(text.data() + colon + 1, text.data() + text.size(), address.port);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  address.host = host;
  return address;
}

std::string AddressText(const PeerAddress& address) {
  const bool is_v6 = address.host.find(':') != std::string::npos;
  return is_v6 ? fmt::format("[{}]:{}", address.host, address.port)
               : fmt::format("{}:{}", address.host, address.port);
}

}  // namespace cloakroom
