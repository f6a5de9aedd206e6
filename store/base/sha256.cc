#include "store/base/sha256.h"

#include <openssl/sha.h>

#include "store/base/check.h"

namespace cloakroom {

// The SHA256_* functions are deprecated but still correct. Hashing one block through EVP takes 50%
// longer, because EVP repeats its lookups and allocations on every call.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Sha256Hash Sha256(std::string_view bytes) {
  SHA256_CTX context;
  Sha256Hash hash;
  CHECK(SHA256_Init(&context) == 1);
  CHECK(SHA256_Update(&context, bytes.data(), bytes.size()) == 1);
  CHECK(SHA256_Final(hash.data(), &context) == 1);  // SHA256_Final also wipes the buffered input.
  return hash;
}
#pragma GCC diagnostic pop

}  // namespace cloakroom
