#include "store/operations/sessions/device_proof.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "store/base/base64url.h"
#include "store/base/check.h"
#include "store/base/openssl_ptr.h"

namespace cloakroom {
namespace {

constexpr char kEs256 = 'E';
constexpr char kRs256 = 'R';
constexpr size_t kCoordinateBytes = 32;
constexpr size_t kModulusBytesMin = 256;
constexpr size_t kModulusBytesMax = 512;
// Only the standard RSA exponent is accepted, because a large one makes verification slow.
constexpr unsigned kRsaExponent = 65537;

const unsigned char* Unsigned(std::string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

Result<nlohmann::json> ParseObject(std::string_view part, std::string_view name) {
  nlohmann::json object = nlohmann::json::parse(FromBase64Url(part), nullptr, false);
  if (object.is_object()) return object;
  return BadProof(fmt::format("the {} is not a JSON object in base64url", name));
}

/// Returns the string member `name` of a JSON object, or "" if there is none.
std::string StringMember(const nlohmann::json& object, const char* name) {
  const auto member = object.find(name);
  return member != object.end() && member->is_string() ? member->get<std::string>() : "";
}

Result<std::string> KeyOfJwk(const nlohmann::json& jwk, char algorithm) {
  if (algorithm == kEs256) {
    const std::string x = FromBase64Url(StringMember(jwk, "x"));
    const std::string y = FromBase64Url(StringMember(jwk, "y"));
    if (StringMember(jwk, "kty") != "EC" || StringMember(jwk, "crv") != "P-256" ||
        x.size() != kCoordinateBytes || y.size() != kCoordinateBytes)
      return BadProof("jwk is not a P-256 key");
    return std::string{kEs256, POINT_CONVERSION_UNCOMPRESSED} + x + y;
  }
  std::string modulus = FromBase64Url(StringMember(jwk, "n"));
  modulus.erase(0, modulus.find_first_not_of('\0'));
  if (StringMember(jwk, "kty") != "RSA" || StringMember(jwk, "e") != "AQAB" ||
      modulus.size() < kModulusBytesMin || modulus.size() > kModulusBytesMax)
    return BadProof("jwk is not an RSA key of 2048 to 4096 bits with the exponent 65537");
  return kRs256 + modulus;
}

BIGNUM* NewNumber(std::string_view big_endian) {
  BIGNUM* const number =
      BN_bin2bn(Unsigned(big_endian), static_cast<int>(big_endian.size()), nullptr);
  CHECK(number != nullptr);
  return number;
}

/// Returns nullptr if OpenSSL rejects the public key, for example a point that is not on the curve.
OpenSslPtr<EVP_PKEY, EVP_PKEY_free> LoadKey(char algorithm, std::string_view bytes) {
  const OpenSslPtr<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> builder(OSSL_PARAM_BLD_new());
  const OpenSslPtr<BIGNUM, BN_free> modulus(algorithm == kRs256 ? NewNumber(bytes) : nullptr);
  CHECK(builder != nullptr);
  if (algorithm == kRs256) {
    OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get());
    OSSL_PARAM_BLD_push_uint(builder.get(), OSSL_PKEY_PARAM_RSA_E, kRsaExponent);
  } else {
    OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, "P-256", 0);
    OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, bytes.data(),
                                     bytes.size());
  }
  const OpenSslPtr<OSSL_PARAM, OSSL_PARAM_free> params(OSSL_PARAM_BLD_to_param(builder.get()));
  const OpenSslPtr<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      EVP_PKEY_CTX_new_from_name(nullptr, algorithm == kRs256 ? "RSA" : "EC", nullptr));
  CHECK(params != nullptr && context != nullptr && EVP_PKEY_fromdata_init(context.get()) == 1);
  EVP_PKEY* key = nullptr;
  EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, params.get());
  return OpenSslPtr<EVP_PKEY, EVP_PKEY_free>(key);
}

/// Converts an ECDSA signature from the concatenated r and s of a JWT to DER, which OpenSSL
/// expects.
std::string DerSignature(std::string_view numbers) {
  DCHECK(numbers.size() == 2 * kCoordinateBytes);
  const OpenSslPtr<ECDSA_SIG, ECDSA_SIG_free> signature(ECDSA_SIG_new());
  CHECK(signature != nullptr &&
        ECDSA_SIG_set0(signature.get(), NewNumber(numbers.substr(0, kCoordinateBytes)),
                       NewNumber(numbers.substr(kCoordinateBytes))) == 1);
  std::string der(static_cast<size_t>(i2d_ECDSA_SIG(signature.get(), nullptr)), '\0');
  auto* end = reinterpret_cast<unsigned char*>(der.data());
  i2d_ECDSA_SIG(signature.get(), &end);
  return der;
}

}  // namespace

Result<DeviceProof> DeviceProof::Parse(std::string_view text) {
  if (text.size() > kBytesMax)
    return BadProof(fmt::format("the proof has {} bytes, the limit is {}", text.size(), kBytesMax));
  if (text.size() >= 2 && text.starts_with('"') && text.ends_with('"'))
    text = text.substr(1, text.size() - 2);
  if (std::ranges::count(text, '.') != 2) return BadProof("the proof is not a JSON Web Token");
  const size_t first = text.find('.');
  const size_t last = text.rfind('.');
  TRY(const nlohmann::json header, ParseObject(text.substr(0, first), "header"));
  TRY(const nlohmann::json claims,
      ParseObject(text.substr(first + 1, last - first - 1), "payload"));
  const std::string algorithm = StringMember(header, "alg");
  if (StringMember(header, "typ") != "dbsc+jwt") return BadProof("typ is not dbsc+jwt");
  if (algorithm != "ES256" && algorithm != "RS256") return BadProof("alg is not ES256 or RS256");
  if (header.contains("crit")) return BadProof("crit is not supported");

  DeviceProof proof;
  proof.algorithm_ = algorithm == "ES256" ? kEs256 : kRs256;
  if (const auto jwk = header.find("jwk"); jwk != header.end()) {
    TRY(proof.key_, KeyOfJwk(*jwk, proof.algorithm_));
  }
  proof.challenge_ = StringMember(claims, "jti");
  if (proof.challenge_.empty()) return BadProof("jti is missing");
  proof.signed_text_ = text.substr(0, last);
  proof.signature_ = FromBase64Url(text.substr(last + 1));
  return proof;
}

bool DeviceProof::IsSignedBy(std::string_view key) const {
  const bool is_ecdsa = algorithm_ == kEs256;
  if (!key.starts_with(algorithm_) || (is_ecdsa && signature_.size() != 2 * kCoordinateBytes))
    return false;
  const std::string signature = is_ecdsa ? DerSignature(signature_) : signature_;
  const auto public_key = LoadKey(algorithm_, key.substr(1));
  const OpenSslPtr<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  const bool is_valid =
      public_key != nullptr && context != nullptr &&
      EVP_DigestVerifyInit(context.get(), nullptr, EVP_sha256(), nullptr, public_key.get()) == 1 &&
      EVP_DigestVerify(context.get(), Unsigned(signature), signature.size(), Unsigned(signed_text_),
                       signed_text_.size()) == 1;
  // TLS connections on this thread would mistake a leftover error for their own.
  ERR_clear_error();
  return is_valid;
}

}  // namespace cloakroom
