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

/// The pre-shared keys of an SSL_CTX (RFC 8446, section 2.2). What TLS uses is derived from each
/// secret: the key itself, and a name by which a server finds it. The secrets are not kept.
class SharedKeys {
 public:
  /// Lets the connections of `settings` authenticate by `secrets` alone. A client offers the first,
  /// a server accepts all. `settings` owns the keys from now on, and wipes them at its end.
  static void Install(SSL_CTX* settings, std::span<const std::string> secrets);
  /// What a client sends in the clear to choose the key of `secret`.
  [[nodiscard]] static std::array<unsigned char, 32> NameOf(std::string_view secret);

  /// Which key `connection` uses. Nothing: none.
  [[nodiscard]] static std::optional<size_t> UsedBy(const SSL* connection);

  /// Whether the client of `connection` has offered only keys that this server does not have.
  [[nodiscard]] static bool Unknown(const SSL* connection);

 private:
  struct FreeSession {
    void operator()(SSL_SESSION* session) const { SSL_SESSION_free(session); }  // wipes it
  };
  struct Key {
    std::array<unsigned char, 32> name{};
    std::unique_ptr<SSL_SESSION, FreeSession> session;  // carries the key, as OpenSSL wants it
  };

  [[nodiscard]] static const SharedKeys& Of(const SSL* connection);
  static int Offer(SSL* connection, const EVP_MD* hash, const unsigned char** name,
                   size_t* name_bytes, SSL_SESSION** session);
  static int Find(SSL* connection, const unsigned char* name, size_t name_bytes,
                  SSL_SESSION** session);

  std::vector<Key> keys_;
};

}  // namespace cloakroom
