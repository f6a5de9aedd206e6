#include "store/tls/traffic_key.h"

#include <openssl/core_names.h>
#include <openssl/kdf.h>

#include "store/base/check.h"
#include "store/tls/tls_error.h"

namespace cloakroom {
namespace {

constexpr int kSameDirection = -1;  // for EVP_CipherInit_ex2

OSSL_PARAM BytesParameter(const char* name, const void* bytes, size_t size_bytes) {
  return OSSL_PARAM_construct_octet_string(name, const_cast<void*>(bytes), size_bytes);
}

/// Has `cipher` tell or learn the tag at the end of `record`.
bool PassTag(EVP_CIPHER_CTX* cipher, int request, std::string_view record) {
  char* const tag = const_cast<char*>(record.data()) + record.size() - TrafficKey::kTagBytes;
  return EVP_CIPHER_CTX_ctrl(cipher, request, TrafficKey::kTagBytes, tag) > 0;
}

}  // namespace

std::optional<TrafficSuite> TrafficSuite::Of(uint16_t id) {
  switch (id) {
    case 0x1301:
      return TrafficSuite{"AES-128-GCM", "SHA256"};
    case 0x1302:
      return TrafficSuite{"AES-256-GCM", "SHA384"};
    case 0x1303:
      return TrafficSuite{"ChaCha20-Poly1305", "SHA256"};
    default:
      return std::nullopt;
  }
}

// The handshake has used the same algorithms. So what is checked here fails only without memory.
TrafficKey::TrafficKey(Use use, TrafficSuite suite, const TrafficSecret& secret)
    : cipher_(EVP_CIPHER_CTX_new()), digest_(suite.digest), secret_(secret) {
  const OpenSslPtr<EVP_CIPHER, EVP_CIPHER_free> cipher(
      EVP_CIPHER_fetch(nullptr, suite.cipher, nullptr));
  CHECK(cipher_ != nullptr && cipher != nullptr);
  Install(cipher.get(), use == Use::kSeal ? 1 : 0);
}

/// HKDF-Expand-Label of the secret, with an empty context.
void TrafficKey::Derive(std::string_view label, std::span<unsigned char> out) const {
  const OpenSslPtr<EVP_KDF, EVP_KDF_free> kind(
      EVP_KDF_fetch(nullptr, OSSL_KDF_NAME_TLS1_3_KDF, nullptr));
  const OpenSslPtr<EVP_KDF_CTX, EVP_KDF_CTX_free> kdf(EVP_KDF_CTX_new(kind.get()));
  constexpr std::string_view kPrefix = "tls13 ";
  int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
  const std::array parameters{
      OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, const_cast<char*>(digest_), 0),
      BytesParameter(OSSL_KDF_PARAM_KEY, secret_.bytes.data(), secret_.size_bytes),
      BytesParameter(OSSL_KDF_PARAM_PREFIX, kPrefix.data(), kPrefix.size()),
      BytesParameter(OSSL_KDF_PARAM_LABEL, label.data(), label.size()),
      OSSL_PARAM_construct_end()};
  CHECK(EVP_KDF_derive(kdf.get(), out.data(), out.size(), parameters.data()) == 1);
}

void TrafficKey::Install(const EVP_CIPHER* cipher, int encrypts) {
  std::array<unsigned char, EVP_MAX_KEY_LENGTH> key{};
  Derive("key", std::span(key).first(static_cast<size_t>(EVP_CIPHER_get_key_length(cipher))));
  Derive("iv", iv_);
  CHECK(EVP_CipherInit_ex2(cipher_.get(), cipher, key.data(), nullptr, encrypts, nullptr) == 1);
  OPENSSL_cleanse(key.data(), key.size());
}

void TrafficKey::Update() {
  TrafficSecret next;
  next.size_bytes = secret_.size_bytes;
  Derive("traffic upd", std::span(next.bytes).first(next.size_bytes));
  secret_ = next;
  const OpenSslPtr<EVP_CIPHER, EVP_CIPHER_free> cipher(EVP_CIPHER_CTX_get1_cipher(cipher_.get()));
  Install(cipher.get(), kSameDirection);
}

/// Runs the cipher over the next record, up to its tag.
bool TrafficKey::Crypt(std::string_view record, char* content) {
  // Invariant: a key never uses a nonce twice, because each record has another number.
  Nonce nonce = iv_;
  const uint64_t number = secret_.records++;
  for (size_t i = 0; i < sizeof number; ++i)
    nonce[nonce.size() - 1 - i] ^= static_cast<unsigned char>(number >> (8 * i));
  EVP_CIPHER_CTX* const cipher = cipher_.get();
  const auto* const header = reinterpret_cast<const unsigned char*>(record.data());
  const auto content_bytes = static_cast<int>(record.size() - kHeaderBytes - kTagBytes);
  int size_bytes = 0;
  return EVP_CipherInit_ex2(cipher, nullptr, nullptr, nonce.data(), kSameDirection, nullptr) == 1 &&
         EVP_CipherUpdate(cipher, nullptr, &size_bytes, header, kHeaderBytes) == 1 &&
         EVP_CipherUpdate(cipher, reinterpret_cast<unsigned char*>(content), &size_bytes,
                          header + kHeaderBytes, content_bytes) == 1 &&
         size_bytes == content_bytes;
}

void TrafficKey::Seal(std::span<char> record) {
  const std::string_view whole(record.data(), record.size());
  unsigned char nothing = 0;
  int size_bytes = 0;
  CHECK(Crypt(whole, record.data() + kHeaderBytes) &&
        EVP_EncryptFinal_ex(cipher_.get(), &nothing, &size_bytes) == 1 &&
        PassTag(cipher_.get(), EVP_CTRL_AEAD_GET_TAG, whole));
}

bool TrafficKey::Open(std::string_view record, char* content) {
  unsigned char nothing = 0;
  int size_bytes = 0;
  if (Crypt(record, content) && PassTag(cipher_.get(), EVP_CTRL_AEAD_SET_TAG, record) &&
      EVP_DecryptFinal_ex(cipher_.get(), &nothing, &size_bytes) == 1)
    return true;
  OPENSSL_cleanse(content, record.size() - kHeaderBytes - kTagBytes);
  ForgetTlsErrors();
  return false;
}

}  // namespace cloakroom
