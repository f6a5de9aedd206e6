#include "store/base/text/host_name.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "store/base/number.h"
#include "store/base/text/utf8.h"

namespace cloakroom {
namespace {

constexpr size_t kBytesMax = 255;

}  // namespace

std::string_view HostNameFault(std::string_view host) {
  if (host.empty()) return "it is empty";
  if (host.size() > kBytesMax) return "it is longer than 255 bytes";
  const bool plain =
      std::none_of(host.begin(), host.end(), [](unsigned char c) { return c <= ' ' || c == 0x7F; });
  if (!plain) return "it contains a space or a control character";
  if (!IsUtf8(host)) return "it is not UTF-8";
  if (host.find_first_of("/@") != host.npos)
    return "it is a URL or a path, or contains a user name";
  return {};
}

std::optional<HostAndPort> SplitHostPort(std::string_view text) {
  const size_t colon = text.rfind(':');
  int64_t port = 0;
  if (colon == text.npos || !ParseInteger(text.substr(colon + 1), port) || port < 1 ||
      port > UINT16_MAX)
    return std::nullopt;
  std::string_view host = text.substr(0, colon);
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  if (bracketed)
    host = host.substr(1, host.size() - 2);
  else if (host.find(':') != host.npos)
    return std::nullopt;
  if (!HostNameFault(host).empty()) return std::nullopt;
  return HostAndPort{host, static_cast<uint16_t>(port)};
}

}  // namespace cloakroom
