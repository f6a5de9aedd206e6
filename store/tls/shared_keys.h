#pragma once

#include <openssl/ssl.h>

#include <array>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cloakroom {

/// The pre-shared keys of an SSL_CTX (RFC 8446, section 2.2). A key and its PSK identity are
/// derived from each secret. The secrets themselves are not stored.
class SharedKeys {
 public:
  /// Makes connections of `settings` authenticate with `secrets` only. A client offers the first,
  /// and a server accepts all. `settings` owns the derived keys and wipes them when it is freed.
  static void Install(SSL_CTX* settings, std::span<const std::string> secrets);
  /// The PSK identity of `secret`, which a client sends unencrypted.
  [[nodiscard]] static std::array<unsigned char, 32> NameOf(std::string_view secret);

  /// The index of the key that `connection` uses, if any.
  [[nodiscard]] static std::optional<size_t> UsedBy(const SSL* connection);

  /// Whether the client offered only keys that this server does not have.
  [[nodiscard]] static bool Unknown(const SSL* connection);

 private:
  struct FreeSession {
    void operator()(SSL_SESSION* session) const { SSL_SESSION_free(session); }  // wipes it
  };
  struct Key {
    std::array<unsigned char, 32> name{};
    std::unique_ptr<SSL_SESSION, FreeSession> session;  // OpenSSL's container for a PSK
  };

  [[nodiscard]] static const SharedKeys& Of(const SSL* connection);
  static int Offer(SSL* connection, const EVP_MD* hash, const unsigned char** name,
                   size_t* name_bytes, SSL_SESSION** session);
  static int Find(SSL* connection, const unsigned char* name, size_t name_bytes,
                  SSL_SESSION** session);

  std::vector<Key> keys_;
};

}  // namespace cloakroom
