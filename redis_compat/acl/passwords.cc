#include "redis_compat/acl/passwords.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <array>

#include "store/base/check.h"
#include "store/base/format.h"

namespace cloakroom {

std::string PasswordHash(std::string_view password) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  CHECK(SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(),
               hash.data()) != nullptr);
  return HexText({reinterpret_cast<const char*>(hash.data()), hash.size()});
}

bool IsPasswordHash(std::string_view text) {
  return text.size() == size_t{2} * SHA256_DIGEST_LENGTH &&
         text.find_first_not_of("0123456789abcdef") == text.npos;
}

bool Passwords::Has(std::string_view password) const {
  const std::string given = PasswordHash(password);
  bool found = false;
  for (const std::string& hash : hashes)
    found |= CRYPTO_memcmp(hash.data(), given.data(), given.size()) == 0;
  return found;
}

}  // namespace cloakroom
