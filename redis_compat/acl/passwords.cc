#include "redis_compat/acl/passwords.h"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "store/base/format.h"
#include "store/base/sha256.h"

namespace cloakroom {

std::string PasswordHash(std::string_view password) {
  const Sha256Hash hash = Sha256(password);
  return HexText({reinterpret_cast<const char*>(hash.data()), hash.size()});
}

bool IsPasswordHash(std::string_view text) {
  return text.size() == size_t{2} * sizeof(Sha256Hash) &&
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
