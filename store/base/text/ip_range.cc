#include "store/base/text/ip_range.h"

#include <arpa/inet.h>

#include <algorithm>
#include <string>

#include "store/base/number.h"

namespace cloakroom {
namespace {

constexpr unsigned kMappedBits = 96;  // the prefix length of an IPv4-mapped IPv6 address

/// Strips spaces, brackets, the port and the zone from an IP address.
std::string_view BareAddress(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" ["), text.size()));
  const bool has_port = std::ranges::count(text, ':') == 1;
  return text.substr(0, text.find_first_of(has_port ? ":" : " ]%"));
}

}  // namespace

std::optional<IpRange> IpRange::Parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string address(text.substr(0, slash));
  const bool is_v4 = address.find(':') == std::string::npos;
  IpRange range;
  if (is_v4) range.bytes_[10] = range.bytes_[11] = 0xff;
  if (address.find('\0') != std::string::npos ||
      inet_pton(is_v4 ? AF_INET : AF_INET6, address.c_str(),
                range.bytes_.data() + (is_v4 ? kMappedBits / 8 : 0)) != 1)
    return std::nullopt;
  if (slash == std::string_view::npos) return range;
  int64_t bits = 0;
  if (!ParseInteger(text.substr(slash + 1), bits) || bits < 0 || bits > (is_v4 ? 32 : 128))
    return std::nullopt;
  range.bits_ = static_cast<unsigned>(bits) + (is_v4 ? kMappedBits : 0);
  return range;
}

bool IpRange::Contains(const IpRange& address) const {
  const unsigned whole = bits_ / 8;
  return std::equal(bytes_.begin(), bytes_.begin() + whole, address.bytes_.begin()) &&
         (bits_ % 8 == 0 || (bytes_[whole] ^ address.bytes_[whole]) >> (8 - bits_ % 8) == 0);
}

bool IpRange::ContainsAny(std::string_view addresses) const {
  while (!addresses.empty()) {
    const std::string_view first = addresses.substr(0, addresses.find(','));
    if (const auto address = Parse(BareAddress(first)); address && Contains(*address)) return true;
    addresses.remove_prefix(std::min(first.size() + 1, addresses.size()));
  }
  return false;
}

std::string BinaryAddress(std::string_view addresses) {
  const std::optional<IpRange> address =
      IpRange::Parse(BareAddress(addresses.substr(0, addresses.find(','))));
  if (!address || address->bits_ != IpRange().bits_) return {};
  constexpr std::array<uint8_t, kMappedBits / 8> kMapped = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255};
  const bool is_v4 = std::equal(kMapped.begin(), kMapped.end(), address->bytes_.begin());
  return {address->bytes_.begin() + (is_v4 ? kMapped.size() : 0), address->bytes_.end()};
}

std::string BinaryAddressText(std::string_view binary) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (binary.size() == sizeof(in_addr) || binary.size() == sizeof(in6_addr))
    inet_ntop(binary.size() == sizeof(in_addr) ? AF_INET : AF_INET6, binary.data(), text.data(),
              text.size());
  return text.data();
}

}  // namespace cloakroom
