#include "store/tls/shared_keys.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <cstdint>

#include "store/base/check.h"
#include "store/tls/ssl_ptr.h"

namespace cloakroom {
namespace {

using Derived = std::array<unsigned char, 32>;

/// Derives a value for one purpose. It reveals neither the secret nor other derived values.
Derived Derive(std::string_view secret, std::string_view purpose) {
  Derived value;
  unsigned size = 0;
  CHECK(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(purpose.data()), purpose.size(), value.data(),
             &size) != nullptr);
  CHECK(size == value.size());
  return value;
}

// Each connection records the key it uses in its ex_data slot. 0: none.
constexpr intptr_t kUnknownKey = -1;
constexpr intptr_t kFirstKey = 1;

// 272 years. The clock of a machine may begin in 1970 and be set right later.
constexpr long kTimeoutS = 1L << 33;

int MarkSlot() {
  static const int slot = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  CHECK(slot >= 0);
  return slot;
}

void SetMark(SSL* connection, intptr_t key) {
  CHECK(SSL_set_ex_data(connection, MarkSlot(), reinterpret_cast<void*>(key)) == 1);
}

intptr_t GetMark(const SSL* connection) {
  return reinterpret_cast<intptr_t>(SSL_get_ex_data(connection, MarkSlot()));
}

}  // namespace

Derived SharedKeys::NameOf(std::string_view secret) {
  return Derive(secret, "cloakroom: name of a node key");
}

void SharedKeys::Install(SSL_CTX* settings, std::span<const std::string> secrets) {
  // A key belongs to one hash, and both of these suites use SHA-256. With a suite of another hash
  // in the list, a server could choose that one and then find no key for it.
  CHECK(SSL_CTX_set_ciphersuites(settings, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") ==
        1);
  // A server that verifies peers must name its service, and so must the sessions of its clients.
  const std::string_view name = "cloakroom";
  const auto* const service = reinterpret_cast<const unsigned char*>(name.data());
  const auto service_bytes = static_cast<unsigned>(name.size());
  CHECK(SSL_CTX_set_session_id_context(settings, service, service_bytes) == 1);
  const SSL_CIPHER* const suite = sk_SSL_CIPHER_value(SSL_CTX_get_ciphers(settings), 0);
  auto* const shared = new SharedKeys;
  for (const std::string& secret : secrets) {
    Key& key = shared->keys_.emplace_back();
    key.name = NameOf(secret);
    key.session.reset(SSL_SESSION_new());
    Derived value = Derive(secret, "cloakroom: node key");
    CHECK(key.session != nullptr &&
          SSL_SESSION_set1_master_key(key.session.get(), value.data(), value.size()) == 1 &&
          SSL_SESSION_set1_id_context(key.session.get(), service, service_bytes) == 1 &&
          SSL_SESSION_set_cipher(key.session.get(), suite) == 1 &&
          SSL_SESSION_set_protocol_version(key.session.get(), TLS1_3_VERSION) == 1);
    OPENSSL_cleanse(value.data(), value.size());
    // By default a session expires after five minutes, and with it the key.
    SSL_SESSION_set_timeout(key.session.get(), kTimeoutS);
  }
  OwnedBySettings<SharedKeys>::Give(settings, shared);
  SSL_CTX_set_psk_use_session_callback(settings, Offer);
  SSL_CTX_set_psk_find_session_callback(settings, Find);
  // There are no certificates to trust, so a server that does not use the key is refused.
  SSL_CTX_set_verify(settings, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

const SharedKeys& SharedKeys::Of(const SSL* connection) {
  return OwnedBySettings<SharedKeys>::Of(SSL_get_SSL_CTX(connection));
}

std::optional<size_t> SharedKeys::UsedBy(const SSL* connection) {
  const intptr_t mark = GetMark(connection);
  // OpenSSL counts a connection by a shared key as one that continues a session.
  if (mark < kFirstKey || SSL_session_reused(connection) != 1) return std::nullopt;
  return static_cast<size_t>(mark - kFirstKey);
}

bool SharedKeys::Unknown(const SSL* connection) { return GetMark(connection) == kUnknownKey; }

/// Gives OpenSSL the client's key. It takes over the session and writes to it, so each connection
/// gets its own. `hash` is known if the server has already chosen the cipher suite.
int SharedKeys::Offer(SSL* connection, const EVP_MD* hash, const unsigned char** name,
                      size_t* name_bytes, SSL_SESSION** session) {
  *session = nullptr;
  if (hash != nullptr && EVP_MD_is_a(hash, "SHA256") != 1) return 1;  // there is no key for it
  const Key& key = Of(connection).keys_.front();
  *name = key.name.data();
  *name_bytes = key.name.size();
  *session = SSL_SESSION_dup(key.session.get());
  SetMark(connection, kFirstKey);
  return *session != nullptr ? 1 : 0;
}

/// Gives OpenSSL the key that the client has named. Without one the handshake fails later, because
/// the server has no certificate either.
int SharedKeys::Find(SSL* connection, const unsigned char* name, size_t name_bytes,
                     SSL_SESSION** session) {
  *session = nullptr;
  const std::vector<Key>& keys = Of(connection).keys_;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!std::equal(name, name + name_bytes, keys[i].name.begin(), keys[i].name.end())) continue;
    *session = SSL_SESSION_dup(keys[i].session.get());
    SetMark(connection, kFirstKey + static_cast<intptr_t>(i));
    return *session != nullptr ? 1 : 0;
  }
  SetMark(connection, kUnknownKey);
  return 1;
}

}  // namespace cloakroom
