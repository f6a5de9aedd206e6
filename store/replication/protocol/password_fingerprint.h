#pragma once

#include <charconv>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace cloakroom {

/// A replica sends its primary a fingerprint of its client password, so that the primary knows
/// before a failover whether it could authenticate there. A single password's fingerprint is
/// kFirstPasswordFingerprint plus the first 12 bits of its SHA-256: enough to detect a wrong
/// password, but too few to recover the right one. These numbers are part of the protocol.
inline constexpr uint64_t kPasswordUnknown = 0;  // the replica's version sends none
inline constexpr uint64_t kNoPassword = 1;
inline constexpr uint64_t kSeveralPasswords = 2;
inline constexpr uint64_t kFirstPasswordFingerprint = 3;

/// `hashes` has the SHA-256 of each password, in hex.
[[nodiscard]] inline uint64_t PasswordFingerprint(std::span<const std::string> hashes) {
  if (hashes.size() != 1) return hashes.empty() ? kNoPassword : kSeveralPasswords;
  uint64_t bits = 0;
  std::from_chars(hashes[0].data(), hashes[0].data() + 3, bits, 16);
  return kFirstPasswordFingerprint + bits;
}

/// Why a replica with the fingerprint `asked` would reject this node. Empty if the fingerprints
/// show no reason.
///   user, given  the node's masteruser, and the fingerprint of its masterauth
[[nodiscard]] inline std::string_view AuthFailureReason(std::string_view user, uint64_t given,
                                                        uint64_t asked) {
  if (asked == kPasswordUnknown) return {};
  if (given == kNoPassword)
    return asked == kNoPassword ? "" : "the replica requires a password, and masterauth is not set";
  if (!user.empty() && user != "default") return {};  // the fingerprint is that of the default user
  if (asked == kNoPassword)
    return user.empty() ? "masterauth is set, and the replica has no password" : "";
  if (asked == kSeveralPasswords || asked == given) return {};
  return "masterauth is not the replica's password";
}

}  // namespace cloakroom
