#include "store/operations/sessions/token.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>

#include <array>
#include <cstring>
#include <vector>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/sha256.h"

namespace cloakroom {
namespace {

constexpr size_t kHashBytes = 32;
constexpr uint32_t kSlotMask = kSlotCount - 1;

using Hash = Sha256Hash;

using Suffix = std::array<char, kSlotSuffixChars>;

// CRC16 is linear and starts at 0, so CRC(text + suffix) = CRC(text + "\0\0\0") xor CRC(suffix).
// The suffix therefore depends only on the xor of the target slot and the slot of the zero-padded
// text. An 18-bit suffix can produce every 14-bit difference.
std::vector<Suffix> MakeSuffixes() {
  std::vector<Suffix> suffixes(kSlotCount);
  uint32_t missing = kSlotCount;
  for (uint32_t i = 0; i < 64 * 64 * 64 && missing > 0; ++i) {
    const Suffix suffix = {kBase64Url[i >> 12], kBase64Url[(i >> 6) & 63], kBase64Url[i & 63]};
    Suffix& place = suffixes[Crc16({suffix.data(), suffix.size()}) & kSlotMask];
    if (place[0] != 0) continue;
    place = suffix;
    --missing;
  }
  CHECK(missing == 0);
  return suffixes;
}

/// Replaces the trailing zero bytes of `text` with a suffix that makes it hash to `slot`.
void SetSuffix(std::string& text, uint16_t slot) {
  static const std::vector<Suffix> suffixes = MakeSuffixes();
  const Suffix& suffix = suffixes[(Crc16(text) ^ slot) & kSlotMask];
  std::memcpy(text.data() + text.size() - kSlotSuffixChars, suffix.data(), kSlotSuffixChars);
  DCHECK(SlotOf(text) == (slot & kSlotMask));
}

/// Builds a token from 24 bytes, with a suffix that makes it hash to `slot`.
std::string TokenOf(const unsigned char* bytes, uint16_t slot) {
  std::string token(kTokenChars, '\0');
  PutBase64Url(token.data(), bytes, kTokenRandomBytes);
  SetSuffix(token, slot);
  return token;
}

}  // namespace

// The HMAC algorithm and context are cached, because creating them costs several times as much as
// the hash. That is safe because the store is single-threaded.
Hash HmacSha256(std::string_view key, std::string_view message) {
  static EVP_MAC* const algorithm = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  static EVP_MAC_CTX* const context = EVP_MAC_CTX_new(algorithm);
  static char digest_name[] = "SHA256";
  CHECK(algorithm != nullptr && context != nullptr);
  const OSSL_PARAM params[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest_name, 0),
      OSSL_PARAM_construct_end()};
  Hash hash;
  size_t size = 0;
  CHECK(EVP_MAC_init(context, reinterpret_cast<const unsigned char*>(key.data()), key.size(),
                     params) == 1);
  CHECK(EVP_MAC_update(context, reinterpret_cast<const unsigned char*>(message.data()),
                       message.size()) == 1);
  CHECK(EVP_MAC_final(context, hash.data(), &size, hash.size()) == 1 && size == kHashBytes);
  return hash;
}

std::string EndedInSlot(std::string text, uint16_t slot) {
  text.append(kSlotSuffixChars, '\0');
  SetSuffix(text, slot);
  return text;
}

SessionKey KeyOfToken(std::string_view token) {
  const Hash hash = Sha256(token);
  SessionKey key;
  StoreInt(key.bytes.data(), SlotOf(token));
  std::memcpy(key.bytes.data() + sizeof(uint16_t), hash.data(),
              SessionKey::kBytes - sizeof(uint16_t));
  return key;
}

SessionKey ScopedKey(const SessionKey& key, std::string_view ns) {
  // Use an HMAC, so that the scoped key cannot collide with the key of any token.
  const Hash hash = HmacSha256(key.view(), ns);
  SessionKey scoped = key;
  std::memcpy(scoped.bytes.data() + sizeof(uint16_t), hash.data(),
              SessionKey::kBytes - sizeof(uint16_t));
  return scoped;
}

std::string IssueToken(uint16_t slot, Random& random) {
  unsigned char bytes[kTokenRandomBytes];
  random.Fill(bytes, sizeof bytes);
  std::string token = TokenOf(bytes, slot);
  OPENSSL_cleanse(bytes, sizeof bytes);
  return token;
}

std::string SuccessorToken(std::string_view token, const SessionNonce& nonce) {
  return LoginToken({}, token, nonce, {});
}

std::string LoginToken(std::string_view login_key, std::string_view token,
                       const SessionNonce& nonce, std::string_view user) {
  // The login key and nonce have fixed sizes, so the concatenated HMAC inputs are unambiguous.
  std::string key(login_key);
  key += token;
  std::string message(nonce.view());
  message += user;
  Hash hash = HmacSha256(key, message);
  std::string successor = TokenOf(hash.data(), LoadInt<uint16_t>(nonce.bytes.data()));
  OPENSSL_cleanse(hash.data(), hash.size());
  OPENSSL_cleanse(key.data(), key.size());
  return successor;
}

std::string NameInSlot(const SessionKey& session) {
  std::array<unsigned char, kTokenRandomBytes> bytes{};
  std::memcpy(bytes.data(), DerivedHandle(session).bytes.data(), SessionHandle::kBytes);
  return TokenOf(bytes.data(), session.slot());
}

SessionHandle IssueHandle(Random& random) {
  SessionHandle handle;
  random.Fill(handle.bytes.data(), handle.bytes.size());
  return handle;
}

SessionNonce IssueNonce(uint16_t slot, Random& random) {
  SessionNonce nonce;
  random.Fill(nonce.bytes.data(), nonce.bytes.size());
  StoreInt(nonce.bytes.data(), slot);
  DCHECK(nonce.slot() == slot && !nonce.chosen());  // the flags share the slot's two bytes
  return nonce;
}

std::optional<SessionHandle> ParseHandle(std::string_view text) {
  if (text.size() != kHandleChars) return std::nullopt;
  SessionHandle handle;
  for (size_t i = 0; i < text.size(); i += 4) {
    uint32_t group = 0;
    for (size_t k = 0; k < 4; ++k) {
      const void* at = text[i + k] == '\0' ? nullptr : std::strchr(kBase64Url, text[i + k]);
      if (at == nullptr) return std::nullopt;
      group = group << 6 | static_cast<uint32_t>(static_cast<const char*>(at) - kBase64Url);
    }
    for (size_t k = 0; k < 3; ++k)
      handle.bytes[i / 4 * 3 + k] = static_cast<char>(group >> (16 - 8 * k));
  }
  DCHECK(HandleText(handle) == text);
  return handle;
}

}  // namespace cloakroom
