#pragma once

#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "store/tls/openssl_ptr.h"

namespace cloakroom {

/// A cipher suite of TLS 1.3, by OpenSSL's names of its algorithms.
struct TrafficSuite {
  const char* cipher;
  const char* digest;

  ///   id       as in the handshake, such as 0x1301
  ///   returns  no value for the suites with CCM, and for those of other versions
  [[nodiscard]] static std::optional<TrafficSuite> Of(uint16_t id);
};

/// What the keys of one direction of a connection are derived from. It is wiped at its end.
struct TrafficSecret {
  std::array<unsigned char, 48> bytes{};
  size_t size_bytes = 0;  // that of the suite's digest
  uint64_t records = 0;   // that its key has protected

  TrafficSecret() = default;
  TrafficSecret(const TrafficSecret&) = default;
  TrafficSecret& operator=(const TrafficSecret&) = default;
  ~TrafficSecret() { OPENSSL_cleanse(bytes.data(), bytes.size()); }
};

/// Protects the records of one direction of a connection, by RFC 8446, sections 5.2, 5.3, 7.2 and
/// 7.3. OpenSSL does all of the cryptography.
class TrafficKey {
 public:
  static constexpr size_t kHeaderBytes = 5;
  static constexpr size_t kTagBytes = 16;
  enum class Use : uint8_t { kSeal, kOpen };

  TrafficKey(Use use, TrafficSuite suite, const TrafficSecret& secret);

  /// How many records the present key has protected.
  [[nodiscard]] uint64_t records() const { return secret_.records; }
  /// Replaces the key by the next one.
  void Update();

  /// Encrypts the next record in place.
  ///   record  its header, its content, and room for its tag
  void Seal(std::span<char> record);
  /// Decrypts the next record. False: it is not what the peer has sealed, and `content` is wiped.
  ///   record   its header, its encrypted content and its tag
  ///   content  has room for the content
  [[nodiscard]] bool Open(std::string_view record, char* content);

 private:
  using Nonce = std::array<unsigned char, 12>;

  void Derive(std::string_view label, std::span<unsigned char> out) const;
  void Install(const EVP_CIPHER* cipher, int encrypts);
  [[nodiscard]] bool Crypt(std::string_view record, char* content);

  OpenSslPtr<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free> cipher_;
  const char* digest_;
  TrafficSecret secret_;
  Nonce iv_{};
};

}  // namespace cloakroom
