#pragma once

#include <absl/container/inlined_vector.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"

namespace cloakroom {

/// What the server records about the device that uses a session. It is the value of the meta item
/// kDeviceMeta. All times count from the session's `created`, so a move to another shard needs no
/// adjustment. Views point into the decoded bytes.
///
///   count u8 | for each address: address sized, used varint | then nothing, or one of
///     1 u8 | binding | key                     (a history record can end after the 1)
///     0 u8 | extension
///     2 u8 | binding | key sized | extension
///
///   binding     id_hash 16 B | nonce 16 B | twice: hash 16 B, until i64
///   extension   until varint | if that is not 0: secret_hash 16 B, sealed_at varint, sealed sized
///               | resumed_auth varint | updates_forgotten varint
///               | for each update: name sized, version varint
///               | unless both are 0, sized together: skipped_at varint, and reused_at varint
///               unless
///                 that is 0.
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
  /// A secret that can resume the session: see operations/sessions/remembered.h.
  struct Remembered {
    TimeMs until = 0;  // the session's entry lasts at least this long
    std::string_view secret_hash{};
    TimeMs sealed_at = 0;
    std::string_view sealed{};  // the last secret or token that was issued, encrypted
  };
  /// A field that SESSION.UPDATE has set or removed.
  struct Update {
    std::string_view name;
    uint32_t version = 0;
  };

  absl::InlinedVector<Address, kAddressesMax> addresses;  // most recently used first
  bool is_bound = false;
  std::optional<Binding> binding;
  std::optional<Remembered> remembered;
  uint64_t resumed_auth = 0;       // the password check that preceded the last resumption; 0: none
  std::vector<Update> updates;     // oldest first
  uint32_t updates_forgotten = 0;  // the newest version that was dropped from `updates`
  TimeMs skipped_at = 0;           // when an update last skipped versions: see SkipLostVersions
  TimeMs reused_at = 0;            // when a replaced token was last presented: see TraceReuse

  [[nodiscard]] bool is_extended() const {
    return remembered || resumed_auth != 0 || !updates.empty() || updates_forgotten != 0 ||
           reused_at != 0;
  }
  /// Whether the session is remembered, or has a binding and an extension.
  [[nodiscard]] bool needs_remembering() const { return remembered || (is_bound && is_extended()); }
  /// Whether listings and the history show the binding and the addresses.
  [[nodiscard]] bool is_listed() const { return is_bound || !addresses.empty(); }
  /// The parts that a history record keeps, encoded. Empty if there are none.
  [[nodiscard]] std::string EncodeForHistory() const;

  /// Decodes `bytes` as far as they are well-formed. Empty bytes give an empty record.
  [[nodiscard]] static SessionDevice Read(std::string_view bytes);
  [[nodiscard]] std::string Encode() const;
  /// Remembered::until of the record in `bytes`, or 0.
  [[nodiscard]] static TimeMs RememberedUntil(std::string_view bytes) {
    return bytes.empty() ? 0 : Read(bytes).remembered.value_or(Remembered()).until;
  }
};

}  // namespace cloakroom
