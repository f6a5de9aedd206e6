#include "store/tls/verified_chains.h"

#include <vector>

#include "store/base/check.h"

namespace cloakroom {

void VerifiedChains::Install(SSL_CTX* settings) {
  SSL_CTX_set_cert_verify_callback(
      settings, Verify, &OwnedBySettings<VerifiedChains>::Give(settings, new VerifiedChains));
}

int VerifiedChains::Verify(X509_STORE_CTX* check, void* data) {
  auto& chains = static_cast<VerifiedChains*>(data)->chains_;
  const std::optional<Digest> digest = DigestOf(check);
  if (!digest) return X509_verify_cert(check);
  if (const auto known = chains.find(*digest); known != chains.end()) {
    if (Holds(known->second, check)) return 1;
    chains.erase(known);
  }
  const int verdict = X509_verify_cert(check);
  if (verdict != 1) return verdict;
  if (chains.size() == kChainsMax) chains.clear();
  chains.emplace(*digest, ValidityOf(check));
  return verdict;
}

/// Asks the clock that OpenSSL's own check would ask.
bool VerifiedChains::Holds(const Validity& validity, const X509_STORE_CTX* check) {
  const X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(check);
  time_t fixed = X509_VERIFY_PARAM_get_time(rules);
  time_t* const now =
      (X509_VERIFY_PARAM_get_flags(rules) & X509_V_FLAG_USE_CHECK_TIME) != 0 ? &fixed : nullptr;
  return X509_cmp_time(validity.begin.get(), now) < 0 && X509_cmp_time(validity.end.get(), now) > 0;
}

/// Covers all certificates that the peer has shown. No value: one of them cannot be encoded.
std::optional<VerifiedChains::Digest> VerifiedChains::DigestOf(const X509_STORE_CTX* check) {
  std::vector<Digest> digests;
  const auto add = [&digests](const X509* certificate) {
    return X509_digest(certificate, EVP_sha256(), digests.emplace_back().data(), nullptr) == 1;
  };
  const X509* const own = X509_STORE_CTX_get0_cert(check);
  if (!add(own)) return std::nullopt;
  const STACK_OF(X509)* const shown = X509_STORE_CTX_get0_untrusted(check);
  for (int i = 0; i < sk_X509_num(shown); ++i)
    if (sk_X509_value(shown, i) != own && !add(sk_X509_value(shown, i))) return std::nullopt;
  Digest all{};
  CHECK(SHA256(digests.front().data(), digests.size() * sizeof(Digest), all.data()) != nullptr);
  return all;
}

VerifiedChains::Validity VerifiedChains::ValidityOf(const X509_STORE_CTX* check) {
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check);
  const ASN1_TIME* begin = nullptr;
  const ASN1_TIME* end = nullptr;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    const ASN1_TIME* const from = X509_get0_notBefore(sk_X509_value(chain, i));
    const ASN1_TIME* const until = X509_get0_notAfter(sk_X509_value(chain, i));
    if (begin == nullptr || ASN1_TIME_compare(from, begin) > 0) begin = from;
    if (end == nullptr || ASN1_TIME_compare(until, end) < 0) end = until;
  }
  Validity validity{TimePtr(ASN1_TIME_dup(begin)), TimePtr(ASN1_TIME_dup(end))};
  CHECK(validity.begin != nullptr && validity.end != nullptr);
  return validity;
}

}  // namespace cloakroom
