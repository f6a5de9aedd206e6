#pragma once

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include <string>
#include <string_view>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/openssl_ptr.h"

namespace cloakroom {

/// The proof of a browser for `challenge`, with its key. It uses RS256 and one key for the whole
/// process, so equal challenges give equal proofs.
[[nodiscard]] inline std::string SignedProof(std::string_view challenge) {
  constexpr size_t kBytes = 256;
  static const OpenSslPtr<EVP_PKEY, EVP_PKEY_free> key(EVP_RSA_gen(8 * kBytes));
  const auto data = [](std::string& bytes) { return reinterpret_cast<uint8_t*>(bytes.data()); };
  BIGNUM* number = nullptr;
  std::string modulus(kBytes, '\0');
  CHECK(EVP_PKEY_get_bn_param(key.get(), OSSL_PKEY_PARAM_RSA_N, &number) == 1);
  BN_bn2bin(number, data(modulus));
  BN_free(number);
  std::string text =
      ToBase64Url(fmt::format(
          R"({{"typ":"dbsc+jwt","alg":"RS256","jwk":{{"kty":"RSA","e":"AQAB","n":"{}"}}}})",
          ToBase64Url(modulus))) +
      "." + ToBase64Url(fmt::format(R"({{"jti":"{}"}})", challenge));
  std::string signature(kBytes, '\0');
  size_t size = kBytes;
  const OpenSslPtr<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  CHECK(EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, key.get()) == 1 &&
        EVP_DigestSign(context.get(), data(signature), &size, data(text), text.size()) == 1);
  return text + "." + ToBase64Url(signature);
}

}  // namespace cloakroom
