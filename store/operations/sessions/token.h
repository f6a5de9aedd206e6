#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/sha256.h"
#include "store/env/random.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// A server-issued token: 32 base64url characters of 192 random bits, then 3 that set its slot.
inline constexpr size_t kTokenRandomBytes = 24;
inline constexpr size_t kTokenChars = 35;
inline constexpr size_t kSlotSuffixChars = 3;

/// The minimum length of an externally generated token: 132 bits in base64url.
inline constexpr size_t kForeignTokenCharsMin = 22;

[[nodiscard]] Sha256Hash HmacSha256(std::string_view key, std::string_view message);

/// Appends the characters that give `text`, which has no hash tag, the slot `slot`.
[[nodiscard]] std::string EndedInSlot(std::string text, uint16_t slot);

/// The stored form of `token`: its slot and the first bytes of its SHA-256. About 70 ns.
[[nodiscard]] SessionKey KeyOfToken(std::string_view token);

/// Derives a key in the same slot that is specific to the namespace `ns`. Such keys are stored,
/// so the derivation must never change.
[[nodiscard]] SessionKey ScopedKey(const SessionKey& key, std::string_view ns);

/// How a command treats a rotated token.
enum class IfRotated : uint8_t {
  kReuse,   // as reuse: the token may have been stolen
  kRefuse,  // as invalid, but not as reuse
  kFollow,  // like kRefuse, but follows a user session's renewals that had a grace period
};

/// A token that a client has presented, with its key, which is computed only once.
struct PresentedToken {
  std::string_view text;
  SessionKey key;
  /// If not empty, tokens of sessions in other namespaces are treated as unknown.
  std::string_view ns{};
  IfRotated if_rotated = IfRotated::kReuse;
  bool is_from_client = true;  // false: the server has derived it, so this is not a first use
  bool may_repeat = false;     // the command is a renewal: see repeated_rotation.h

  PresentedToken(std::string_view token) : text(token), key(KeyOfToken(token)) {}        // NOLINT
  PresentedToken(const std::string& token) : PresentedToken(std::string_view(token)) {}  // NOLINT
  PresentedToken(std::string_view token, const SessionKey& its_key) : text(token), key(its_key) {}
};

/// A new token whose Redis Cluster slot is `slot`. It is valid in cookies, URLs and Bearer
/// headers.
[[nodiscard]] std::string IssueToken(uint16_t slot, Random& random);

/// The successor of `token` under `nonce`: the HMAC-SHA256 of the nonce, keyed with the token. So
/// only a holder of the old token can obtain the new one. The result is always the same, and in the
/// nonce's slot.
[[nodiscard]] std::string SuccessorToken(std::string_view token, const SessionNonce& nonce);
/// The successor of `token` after a login as `user` (empty: the session keeps its user). The
/// HMAC includes `login_key`, which is in no log or snapshot, so an attacker with those files
/// and the old token still cannot compute the new one.
[[nodiscard]] std::string LoginToken(std::string_view login_key, std::string_view token,
                                     const SessionNonce& nonce, std::string_view user);

/// A deterministic name in the slot of `session` that reveals neither its key nor its token.
[[nodiscard]] std::string NameInSlot(const SessionKey& session);

/// A random handle for a session whose token was generated externally.
[[nodiscard]] SessionHandle IssueHandle(Random& random);
/// A nonce: the slot that the successor will have, then 112 random bits.
[[nodiscard]] SessionNonce IssueNonce(uint16_t slot, Random& random);

/// Parses the output of HandleText. Returns nullopt if `text` is not a handle.
[[nodiscard]] std::optional<SessionHandle> ParseHandle(std::string_view text);

}  // namespace cloakroom
