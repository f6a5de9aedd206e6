#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "store/base/result.h"

namespace cloakroom {

/// The JSON Web Token with which a browser proves that it has a session's private key.
///
/// A public key is stored as one letter for the algorithm, then the key: 'E' and an uncompressed
/// P-256 point for ES256, or 'R' and the modulus for RS256, whose exponent is 65537.
class DeviceProof {
 public:
  static constexpr size_t kBytesMax = 4096;

  /// Parses untrusted text, which may be in double quotes, without verifying its signature.
  ///   errors  kVerbatim  BADPROOF
  [[nodiscard]] static Result<DeviceProof> Parse(std::string_view text);

  [[nodiscard]] const std::string& challenge() const { return challenge_; }
  /// The key that the proof itself carries, as a registration does. Empty: it has none.
  [[nodiscard]] const std::string& key() const { return key_; }
  /// Whether `key` has made the signature. Takes about 0.2 ms.
  [[nodiscard]] bool IsSignedBy(std::string_view key) const;

 private:
  char algorithm_ = 0;
  std::string key_;
  std::string challenge_;
  std::string signed_text_;
  std::string signature_;
};

[[nodiscard]] inline tl::unexpected<Error> BadProof(std::string_view fault) {
  return Fail(Code::kVerbatim, "BADPROOF {}", fault);
}

}  // namespace cloakroom
