#pragma once

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <string>

#include "store/base/check.h"
#include "store/tls/certificates.h"
#include "store/tls/ssl_ptr.h"

namespace cloakroom {

/// A new key and its certificate, which may sign others.
struct TestCertificate {
  static constexpr long kDayS = 86'400;

  ///   signer  nullptr: it signs itself
  ///   days    for how long it is valid, before and after this moment
  TestCertificate(const std::string& name, const TestCertificate* signer, long days = 10)
      : key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")), x509(X509_new()) {
    if (signer == nullptr) signer = this;
    X509_set_version(x509.get(), X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(x509.get()), -days * kDayS);
    X509_gmtime_adj(X509_getm_notAfter(x509.get()), days * kDayS);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x509.get()), "CN", MBSTRING_ASC,
                               reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
    X509_set_issuer_name(x509.get(), X509_get_subject_name(signer->x509.get()));
    X509_set_pubkey(x509.get(), key.get());
    const OpenSslPtr<X509_EXTENSION, X509_EXTENSION_free> signs(
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_basic_constraints, "critical,CA:TRUE"));
    X509_add_ext(x509.get(), signs.get(), -1);
    CHECK(X509_sign(x509.get(), signer->key.get(), EVP_sha256()) > 0);
  }

  [[nodiscard]] std::string pem() const {
    return Written([this](BIO* out) { return PEM_write_bio_X509(out, x509.get()); });
  }
  /// The options of a side that shows this certificate.
  [[nodiscard]] CertificateOptions Trusting(const TestCertificate& authority) const {
    const std::string key_pem = Written([this](BIO* out) {
      return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    });
    return {.certificate = {"certificate", pem()},
            .key = {"key", key_pem},
            .authorities = {"authorities", authority.pem()}};
  }

  OpenSslPtr<EVP_PKEY, EVP_PKEY_free> key;
  OpenSslPtr<X509, X509_free> x509;

 private:
  template <typename Write>
  static std::string Written(Write write) {
    const OpenSslPtr<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
    CHECK(write(out.get()) == 1);
    char* text = nullptr;
    const long size_bytes = BIO_get_mem_data(out.get(), &text);
    return {text, static_cast<size_t>(size_bytes)};
  }
};

}  // namespace cloakroom
