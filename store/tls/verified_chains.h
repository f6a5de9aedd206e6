#pragma once

#include <openssl/sha.h>
#include <openssl/ssl.h>

#include <array>
#include <cstddef>
#include <map>
#include <optional>

#include "store/tls/openssl_ptr.h"

namespace cloakroom {

/// The chains of certificates that a server has verified. A few web servers show the same ones
/// again and again. The verdict depends only on a chain's bytes, on the time, and on the settings
/// that own this object. Each client still has to prove that it has its certificate's key.
class VerifiedChains {
 public:
  /// Gives `settings` an object, which ends with them.
  static void Install(SSL_CTX* settings);

 private:
  static constexpr size_t kChainsMax = 1024;
  using Digest = std::array<unsigned char, SHA256_DIGEST_LENGTH>;
  using TimePtr = OpenSslPtr<ASN1_TIME, ASN1_TIME_free>;
  /// When all certificates from the client's to the authority's are valid.
  struct Validity {
    TimePtr begin;
    TimePtr end;
  };

  static int Verify(X509_STORE_CTX* check, void* data);
  [[nodiscard]] static bool Holds(const Validity& validity, const X509_STORE_CTX* check);
  [[nodiscard]] static std::optional<Digest> DigestOf(const X509_STORE_CTX* check);
  [[nodiscard]] static Validity ValidityOf(const X509_STORE_CTX* check);

  std::map<Digest, Validity> chains_;
};

}  // namespace cloakroom
