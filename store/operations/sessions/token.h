#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/env/random.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// A token of this server: 32 base64url characters of 192 random bits, then 3 that set its slot.
inline constexpr size_t kTokenRandomBytes = 24;
inline constexpr size_t kTokenChars = 35;

/// The fewest characters of a token that was made elsewhere: 132 bits in base64url.
inline constexpr size_t kForeignTokenCharsMin = 22;

/// What the store keeps of `token`: its slot and the first bytes of its SHA-256. About 70 ns.
[[nodiscard]] SessionKey KeyOfToken(std::string_view token);

/// Another key for the token of `key`, in the same slot, which only the namespace `ns` leads to. It
/// is stored, so it never changes.
[[nodiscard]] SessionKey ScopedKey(const SessionKey& key, std::string_view ns);

/// What a spent token means to the command that shows it.
enum class IfSpent : uint8_t {
  kReuse,   // it may have been stolen
  kRefuse,  // it is invalid, but does not count as reuse
  kFollow,  // as kRefuse, but it reaches a user's session through renewals that had a grace period
};

/// A token that a client has shown, with its key, which is computed only once.
struct ShownToken {
  std::string_view text;
  SessionKey key;
  /// The namespace in which the token was shown. A token of another namespace's session is unknown
  /// there. Empty: any namespace.
  std::string_view ns{};
  IfSpent if_spent = IfSpent::kReuse;

  ShownToken(std::string_view token) : text(token), key(KeyOfToken(token)) {}    // NOLINT
  ShownToken(const std::string& token) : ShownToken(std::string_view(token)) {}  // NOLINT
  ShownToken(std::string_view token, const SessionKey& its_key) : text(token), key(its_key) {}
};

/// A new token whose Redis Cluster slot is `slot`. It is legal in cookies, URLs and Bearer headers.
[[nodiscard]] std::string MintToken(uint16_t slot, Random& random);

/// The successor of `token` under `nonce`: the HMAC-SHA256 of the nonce, keyed with the token. So
/// only a holder of the old token can obtain the new one. The result is always the same, and in the
/// nonce's slot.
[[nodiscard]] std::string SuccessorToken(std::string_view token, const SessionNonce& nonce);
/// The successor of `token` after a login as `user`. An empty `user` means that the session keeps
/// its own. `login_key` is part of the HMAC, and no log or image has it. So whoever has those and
/// the old token still cannot compute the new one.
[[nodiscard]] std::string LoginToken(std::string_view login_key, std::string_view token,
                                     const SessionNonce& nonce, std::string_view user);

/// A name in the slot of `session` that is always the same. Neither the key nor the token can be
/// computed from it.
[[nodiscard]] std::string NameInSlot(const SessionKey& session);

/// A random handle for a session whose token was made elsewhere.
[[nodiscard]] SessionHandle MintHandle(Random& random);
/// A nonce: the slot that the successor will have, then 112 random bits.
[[nodiscard]] SessionNonce MintNonce(uint16_t slot, Random& random);

/// Reads what HandleText has written. No value: `text` is no handle.
[[nodiscard]] std::optional<SessionHandle> ParseHandle(std::string_view text);

}  // namespace cloakroom
