#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "store/base/coding.h"
#include "store/base/hash.h"
#include "store/base/position.h"
#include "store/base/time.h"

namespace cloakroom {

/// Identifies a token inside the server: its slot (u16) and the first 128 bits of its SHA-256. The
/// token cannot be recovered from the key.
struct SessionKey {
  static constexpr size_t kBytes = 18;

  std::array<char, kBytes> bytes{};

  /// Precondition: `from` has kBytes bytes.
  [[nodiscard]] static SessionKey FromBytes(std::string_view from) {
    SessionKey key;
    std::memcpy(key.bytes.data(), from.data(), kBytes);
    return key;
  }
  [[nodiscard]] std::string_view view() const { return {bytes.data(), kBytes}; }
  [[nodiscard]] uint16_t slot() const { return LoadInt<uint16_t>(bytes.data()); }
  /// The key is a cryptographic hash already, so it needs no keyed hash.
  [[nodiscard]] Position position() const {
    return {slot(), LoadInt<uint64_t>(bytes.data() + sizeof(uint16_t))};
  }
  [[nodiscard]] KeyRef ref() const { return {view(), position()}; }

  friend bool operator==(const SessionKey&, const SessionKey&) = default;
  friend bool operator<(const SessionKey& a, const SessionKey& b) { return a.bytes < b.bytes; }
};

/// The key with the same hash in another slot.
[[nodiscard]] inline SessionKey InSlot(SessionKey key, uint16_t slot) {
  StoreInt(key.bytes.data(), slot);
  return key;
}

/// The 96-bit public name of a session. Token rotation does not change it.
struct SessionHandle {
  static constexpr size_t kBytes = 12;

  std::array<char, kBytes> bytes{};

  [[nodiscard]] static SessionHandle FromBytes(std::string_view from) {
    SessionHandle handle;
    std::memcpy(handle.bytes.data(), from.data(), kBytes);
    return handle;
  }
  [[nodiscard]] std::string_view view() const { return {bytes.data(), kBytes}; }

  friend bool operator==(const SessionHandle&, const SessionHandle&) = default;
  friend bool operator<(const SessionHandle& a, const SessionHandle& b) {
    return a.bytes < b.bytes;
  }
};

/// The handle of a session with a server-issued token: a pseudorandom function keyed with the 128
/// hash bits of the session's first key. It reveals neither the key nor the token, and need not be
/// stored until the session is rotated. Takes about 25 ns.
[[nodiscard]] SessionHandle DerivedHandle(const SessionKey& key);

/// The text form of a handle is 16 base64url characters. `out` must have space for them.
inline constexpr size_t kHandleChars = 16;
[[nodiscard]] std::string HandleText(const SessionHandle& handle);
void PutHandleText(char* out, const SessionHandle& handle);

/// The successor of a rotated token is derived from that token and this nonce: the successor's slot
/// (u16), then random bits. If the client chose the successor, the layout is instead
///
///   slot u16, with kChosen and perhaps kLeaves | ends_ms u32 | 10 bytes of the successor's hash
struct SessionNonce {
  static constexpr size_t kBytes = 16;
  static constexpr uint16_t kChosen = 0x8000;
  static constexpr uint16_t kLeaves = 0x4000;

  std::array<char, kBytes> bytes{};

  [[nodiscard]] static SessionNonce FromBytes(std::string_view from) {
    SessionNonce nonce;
    std::memcpy(nonce.bytes.data(), from.data(), kBytes);
    return nonce;
  }
  [[nodiscard]] std::string_view view() const { return {bytes.data(), kBytes}; }

  /// The nonce for a rotation to the client-chosen successor `id`.
  ///   ends_ms  how long after the rotation a DESTROY of the old token still ends the session
  ///   leaves   `id` belongs to another shard, so the session is waiting to move there
  [[nodiscard]] static SessionNonce Chosen(const SessionKey& id, TimeMs ends_ms,
                                           bool leaves = false) {
    SessionNonce nonce;
    StoreInt(nonce.bytes.data(),
             static_cast<uint16_t>(id.slot() | kChosen | (leaves ? kLeaves : 0)));
    nonce.set_ends_ms(ends_ms);
    std::memcpy(nonce.bytes.data() + kHashAt, id.bytes.data() + kEndsAt, kBytes - kHashAt);
    return nonce;
  }
  /// The slot of the successor.
  [[nodiscard]] uint16_t slot() const { return head() % kSlotCount; }
  /// Whether the client chose the successor, which then cannot be derived from the nonce.
  [[nodiscard]] bool chosen() const { return (head() & kChosen) != 0; }
  [[nodiscard]] bool leaves() const { return (head() & kLeaves) != 0; }
  /// Whether `id` was chosen as the successor.
  [[nodiscard]] bool Names(const SessionKey& id) const {
    return *this == Chosen(id, ends_ms(), leaves());
  }
  [[nodiscard]] TimeMs ends_ms() const {
    return chosen() ? LoadInt<uint32_t>(bytes.data() + kEndsAt) : 0;
  }
  /// Precondition: chosen().
  void set_ends_ms(TimeMs ms) { StoreInt(bytes.data() + kEndsAt, static_cast<uint32_t>(ms)); }

  friend bool operator==(const SessionNonce&, const SessionNonce&) = default;

 private:
  static constexpr size_t kEndsAt = 2;
  static constexpr size_t kHashAt = 6;
  [[nodiscard]] uint16_t head() const { return LoadInt<uint16_t>(bytes.data()); }
};

}  // namespace cloakroom
