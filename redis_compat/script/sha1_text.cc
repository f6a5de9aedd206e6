// OpenSSL's SHA1 functions are deprecated, but the EVP interface takes 50 % longer for one block.
#define OPENSSL_SUPPRESS_DEPRECATED

#include "redis_compat/script/sha1_text.h"

#include <openssl/sha.h>

#include <algorithm>
#include <cstddef>

namespace cloakroom {

Sha1Text Sha1TextOf(std::string_view bytes) {
  constexpr char kDigits[] = "0123456789abcdef";
  std::array<unsigned char, SHA_DIGEST_LENGTH> hash;
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), hash.data());
  Sha1Text text;
  for (size_t i = 0; i < hash.size(); ++i) {
    text[2 * i] = kDigits[hash[i] >> 4];
    text[2 * i + 1] = kDigits[hash[i] & 15];
  }
  return text;
}

std::optional<Sha1Text> ReadSha1Text(std::string_view sha) {
  Sha1Text lower;
  if (sha.size() != lower.size()) return std::nullopt;
  std::transform(sha.begin(), sha.end(), lower.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
  });
  return lower;
}

}  // namespace cloakroom
