#pragma once

#include <absl/container/inlined_vector.h>

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"

namespace cloakroom {

/// What the server records about the device that uses a session. It is the value of the meta item
/// kDeviceMeta. All times count from the session's `created`, so a move to another shard needs no
/// adjustment. Views point into the decoded bytes.
///
///   count u8 | for each address: address sized, used varint | if bound: 1 u8, then the binding
///   binding   id_hash 16 B | nonce 16 B | twice: hash 16 B, until i64 | key
///
/// A history record omits the binding.
struct SessionDevice {
  static constexpr size_t kAddressesMax = 5;
  static constexpr size_t kSecretBytes = 16;

  struct Address {
    std::string_view binary;  // see BinaryAddress
    TimeMs used = 0;
  };
  struct Cookie {
    std::string_view hash;
    TimeMs until = 0;
  };
  struct Binding {
    std::string_view id_hash;
    std::string_view nonce;           // keys the challenges until the next accepted proof
    std::array<Cookie, 2> cookies{};  // the newest first
    std::string_view key{};           // see DeviceProof
  };

  absl::InlinedVector<Address, kAddressesMax> addresses;  // most recently used first
  bool is_bound = false;
  std::optional<Binding> binding;

  /// Decodes `bytes` as far as they are well-formed. Empty bytes give an empty record.
  [[nodiscard]] static SessionDevice Read(std::string_view bytes);
  [[nodiscard]] std::string Encode() const;
};

}  // namespace cloakroom
