#include "store/base/sha256.h"

#include <openssl/sha.h>

#include "store/base/check.h"

namespace cloakroom {

// The SHA256_* calls are deprecated, but not wrong. A hash of one block takes half as long again
// through EVP, which finds and allocates the same things each time.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Sha256Hash Sha256(std::string_view bytes) {
  SHA256_CTX context;
  Sha256Hash hash;
  CHECK(SHA256_Init(&context) == 1);
  CHECK(SHA256_Update(&context, bytes.data(), bytes.size()) == 1);
  CHECK(SHA256_Final(hash.data(), &context) == 1);  // also wipes the context
  return hash;
}
#pragma GCC diagnostic pop

}  // namespace cloakroom
