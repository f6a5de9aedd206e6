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

// Each connection records which pre-shared key it uses in its ex_data slot, where 0 means none.
constexpr intptr_t kUnknownKey = -1;
constexpr intptr_t kFirstKey = 1;

// The timeout is 272 years, because a machine's clock may start in 1970 and be corrected later.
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
  // A pre-shared key is tied to one hash function, so allow only SHA-256 cipher suites. Otherwise a
  // server could choose a suite for which it has no key.
  CHECK(SSL_CTX_set_ciphersuites(settings, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") ==
        1);
  // A server that verifies peers needs a session id context, which its TLS sessions must match.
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
    // By default a TLS session expires after five minutes, which would invalidate the key.
    SSL_SESSION_set_timeout(key.session.get(), kTimeoutS);
  }
  OwnedBySettings<SharedKeys>::Give(settings, shared);
  SSL_CTX_set_psk_use_session_callback(settings, Offer);
  SSL_CTX_set_psk_find_session_callback(settings, Find);
  // No certificates are trusted, so verification rejects any server that does not use the key.
  SSL_CTX_set_verify(settings, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

const SharedKeys& SharedKeys::Of(const SSL* connection) {
  return OwnedBySettings<SharedKeys>::Of(SSL_get_SSL_CTX(connection));
}

std::optional<size_t> SharedKeys::UsedBy(const SSL* connection) {
  const intptr_t mark = GetMark(connection);
  // OpenSSL reports a handshake with a pre-shared key as a resumed session.
  if (mark < kFirstKey || SSL_session_reused(connection) != 1) return std::nullopt;
  return static_cast<size_t>(mark - kFirstKey);
}

bool SharedKeys::Unknown(const SSL* connection) { return GetMark(connection) == kUnknownKey; }

/// Supplies the client's pre-shared key. OpenSSL takes ownership of the session and modifies it, so
/// each connection gets a copy. `hash` is set if the server has already chosen the cipher suite.
int SharedKeys::Offer(SSL* connection, const EVP_MD* hash, const unsigned char** name,
                      size_t* name_bytes, SSL_SESSION** session) {
  *session = nullptr;
  // Pre-shared keys exist only for SHA-256.
  if (hash != nullptr && EVP_MD_is_a(hash, "SHA256") != 1) return 1;
  const Key& key = Of(connection).keys_.front();
  *name = key.name.data();
  *name_bytes = key.name.size();
  *session = SSL_SESSION_dup(key.session.get());
  SetMark(connection, kFirstKey);
  return *session != nullptr ? 1 : 0;
}

/// Looks up the pre-shared key that the client named. If the key is unknown, the handshake fails
/// later, because the server has no certificate to fall back on.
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
