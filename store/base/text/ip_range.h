#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cloakroom {

/// An IPv4 or IPv6 network. An IPv4 address equals its mapped form, such as ::ffff:192.0.2.1.
class IpRange {
 public:
  /// Parses an address, or an address and a prefix length as in 192.0.2.0/24.
  [[nodiscard]] static std::optional<IpRange> Parse(std::string_view text);

  /// Whether `addresses` has an address in this range. It is a comma-separated list as in
  /// X-Forwarded-For, whose addresses may have brackets, a port or a zone.
  [[nodiscard]] bool ContainsAny(std::string_view addresses) const;

 private:
  friend std::string BinaryAddress(std::string_view addresses);
  [[nodiscard]] bool Contains(const IpRange& address) const;

  std::array<uint8_t, 16> bytes_{};
  unsigned bits_ = 128;
};

/// The 4 or 16 bytes of the first address in a list as for ContainsAny, or "" if that is malformed.
[[nodiscard]] std::string BinaryAddress(std::string_view addresses);
/// The usual text of a binary address.
[[nodiscard]] std::string BinaryAddressText(std::string_view binary);

}  // namespace cloakroom
