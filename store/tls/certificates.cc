#include "store/tls/certificates.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/tls/ssl_ptr.h"

namespace cloakroom {
namespace {

using BioPtr = OpenSslPtr<BIO, BIO_free>;
using CertificatePtr = OpenSslPtr<X509, X509_free>;
using KeyPtr = OpenSslPtr<EVP_PKEY, EVP_PKEY_free>;

BioPtr ReaderOf(const TlsInput& file) {
  BioPtr reader(BIO_new_mem_buf(file.text.data(), static_cast<int>(file.text.size())));
  CHECK(reader != nullptr);
  return reader;
}

/// An error about `input`, with the message of OpenSSL's first error.
tl::unexpected<Error> Unusable(const TlsInput& input, std::string_view what) {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  return Fail(Code::kInvalid, "{} {}: {}", input.name, what,
              reason != nullptr ? reason : "unknown error");
}

/// Without a callback, OpenSSL would ask for a password at the terminal.
struct PasswordPrompt {
  std::string_view password;
  bool asked = false;

  static int Answer(char* out, int size_bytes, int /*encrypts*/, void* data) {
    auto& self = *static_cast<PasswordPrompt*>(data);
    self.asked = true;
    if (self.password.empty() || self.password.size() > static_cast<size_t>(size_bytes)) return -1;
    return static_cast<int>(self.password.copy(out, self.password.size()));
  }
};

Result<std::vector<CertificatePtr>> ReadCertificates(const TlsInput& file) {
  const BioPtr reader = ReaderOf(file);
  std::vector<CertificatePtr> certificates;
  PasswordPrompt none;
  ERR_clear_error();
  while (X509* const next =
             PEM_read_bio_X509_AUX(reader.get(), nullptr, PasswordPrompt::Answer, &none))
    certificates.emplace_back(next);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return Unusable(file, "has a damaged certificate");
  ERR_clear_error();
  if (certificates.empty())
    return Fail(Code::kInvalid, "{} has no certificate in PEM format", file.name);
  return certificates;
}

Result<KeyPtr> ReadKey(const TlsInput& file, std::string_view password) {
  PasswordPrompt prompt{password};
  KeyPtr key(
      PEM_read_bio_PrivateKey(ReaderOf(file).get(), nullptr, PasswordPrompt::Answer, &prompt));
  if (key != nullptr) return key;
  return Fail(Code::kInvalid, "{} {}", file.name,
              !prompt.asked      ? "has no private key in PEM format"
              : password.empty() ? "is encrypted, and no password is set for it"
                                 : "cannot be decrypted with the password that is set for it");
}

Result<void> InstallAuthorities(SSL_CTX* settings, const CertificateOptions& options) {
  if (options.authorities.given()) {
    TRY(const std::vector<CertificatePtr> authorities, ReadCertificates(options.authorities));
    for (const CertificatePtr& authority : authorities)
      if (X509_STORE_add_cert(SSL_CTX_get_cert_store(settings), authority.get()) != 1)
        return Unusable(options.authorities, "cannot be used");
  }
  const TlsInput& folder = options.authority_folder;
  if (folder.given() && SSL_CTX_load_verify_dir(settings, folder.text.c_str()) != 1)
    return Unusable(folder, "cannot be used");
  return {};
}

/// Installs the certificate and private key. The CA certificates must already be installed.
Result<void> InstallIdentity(SSL_CTX* settings, const CertificateOptions& options) {
  TRY(const std::vector<CertificatePtr> chain, ReadCertificates(options.certificate));
  TRY(const KeyPtr key, ReadKey(options.key, options.key_password));
  if (X509_check_private_key(chain.front().get(), key.get()) != 1)
    return Fail(Code::kInvalid, "{} is not the key of {}", options.key.name,
                options.certificate.name);
  bool used = SSL_CTX_use_certificate(settings, chain.front().get()) == 1;
  for (size_t i = 1; used && i < chain.size(); ++i)
    used = SSL_CTX_add1_chain_cert(settings, chain[i].get()) == 1;
  if (!used) return Unusable(options.certificate, "cannot be used");
  if (SSL_CTX_use_PrivateKey(settings, key.get()) != 1)
    return Unusable(options.key, "cannot be used");
  // Build the chain for a single certificate once, or OpenSSL would rebuild it in every handshake.
  // The root is omitted, because any peer that trusts it already has it.
  SSL_CTX_set_mode(settings, SSL_MODE_NO_AUTO_CHAIN);
  if (chain.size() == 1)
    SSL_CTX_build_cert_chain(settings,
                             SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  return {};
}

/// TLS 1.0 and 1.1 may be listed alongside newer versions, but are never enabled. Versions that the
/// system's OpenSSL configuration disables also stay disabled.
Result<void> InstallProtocols(SSL_CTX* settings, const TlsInput& protocols) {
  bool has_12 = !protocols.given();
  bool has_13 = !protocols.given();
  for (std::string_view rest = protocols.text; !rest.empty();) {
    std::string text(rest.substr(0, rest.find(' ')));
    rest.remove_prefix(std::min(rest.size(), text.size() + 1));
    for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (text == "tlsv1.2")
      has_12 = true;
    else if (text == "tlsv1.3")
      has_13 = true;
    else if (!text.empty() && text != "tlsv1" && text != "tlsv1.1")
      return Fail(Code::kInvalid, "{} names an unknown version: use TLSv1.2 or TLSv1.3",
                  protocols.name);
  }
  if (!has_12 && !has_13)
    return Fail(Code::kInvalid, "{} must name TLSv1.2 or TLSv1.3: older versions are not safe",
                protocols.name);
  const long least = std::max<long>(has_12 ? TLS1_2_VERSION : TLS1_3_VERSION,
                                    SSL_CTX_get_min_proto_version(settings));
  long most = has_13 ? TLS1_3_VERSION : TLS1_2_VERSION;
  if (const long allowed = SSL_CTX_get_max_proto_version(settings); allowed != 0)
    most = std::min(most, allowed);
  if (least > most)
    return Fail(Code::kInvalid,
                "{} has no version that MinProtocol and MaxProtocol of the system's openssl.cnf "
                "allow",
                protocols.given() ? protocols.name : "TLS");
  CHECK(SSL_CTX_set_min_proto_version(settings, least) == 1);
  CHECK(SSL_CTX_set_max_proto_version(settings, most) == 1);
  return {};
}

Result<void> InstallCommon(SSL_CTX* settings, const CertificateOptions& options) {
  TRY_VOID(InstallProtocols(settings, options.protocols));
  if (options.ciphers.given() &&
      SSL_CTX_set_cipher_list(settings, options.ciphers.text.c_str()) != 1)
    return Fail(Code::kInvalid, "{} names no cipher of TLS 1.2", options.ciphers.name);
  if (options.cipher_suites.given() &&
      SSL_CTX_set_ciphersuites(settings, options.cipher_suites.text.c_str()) != 1)
    return Fail(Code::kInvalid, "{} names no cipher suite of TLS 1.3", options.cipher_suites.name);
  // Renegotiation could change the peer's identity, and costs the server more than the client.
  SSL_CTX_set_options(settings, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  TRY_VOID(InstallAuthorities(settings, options));
  return options.certificate.given() ? InstallIdentity(settings, options) : Result<void>();
}

Result<void> InstallDhParameters(SSL_CTX* settings, const TlsInput& file) {
  if (!file.given()) {
    SSL_CTX_set_dh_auto(settings, 1);
    return {};
  }
  KeyPtr parameters(PEM_read_bio_Parameters(ReaderOf(file).get(), nullptr));
  if (parameters == nullptr ||
      (EVP_PKEY_is_a(parameters.get(), "DH") != 1 && EVP_PKEY_is_a(parameters.get(), "DHX") != 1))
    return Fail(Code::kInvalid, "{} has no DH parameters in PEM format", file.name);
  ERR_clear_error();
  if (SSL_CTX_set0_tmp_dh_pkey(settings, parameters.get()) != 1)
    return Unusable(file, "cannot be used");
  static_cast<void>(parameters.release());  // The SSL_CTX now owns the DH parameters.
  return {};
}

void InstallSessions(SSL_CTX* settings, const CertificateOptions& options) {
  // A server that verifies clients needs a session id context to resume TLS sessions.
  constexpr std::string_view kService = "cloakroom clients";
  CHECK(SSL_CTX_set_session_id_context(settings,
                                       reinterpret_cast<const unsigned char*>(kService.data()),
                                       kService.size()) == 1);
  // One session ticket is enough, because it is reusable and each resumption issues a new one.
  CHECK(SSL_CTX_set_num_tickets(settings, options.resumes ? 1 : 0) == 1);
  if (!options.resumes) {
    SSL_CTX_set_options(settings, SSL_OP_NO_TICKET);
    return;
  }
  SSL_CTX_set_session_cache_mode(settings, SSL_SESS_CACHE_SERVER);
  SSL_CTX_sess_set_cache_size(settings, options.sessions_max);
  SSL_CTX_set_timeout(settings, options.session_s);
}

TimeMs UnixMs(const ASN1_TIME* time) {
  const OpenSslPtr<ASN1_TIME, ASN1_TIME_free> epoch(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, epoch.get(), time);
  return (TimeMs{days} * 86'400 + seconds) * 1000;
}

std::string SubjectOf(const X509* certificate) {
  constexpr size_t kSubjectBytesMax = 200;
  const BioPtr text(BIO_new(BIO_s_mem()));
  CHECK(text != nullptr);
  // The RFC 2253 format escapes control characters and non-ASCII bytes.
  X509_NAME_print_ex(text.get(), X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253);
  std::string subject(kSubjectBytesMax, '\0');
  const int size_bytes = BIO_read(text.get(), subject.data(), static_cast<int>(subject.size()));
  subject.resize(static_cast<size_t>(std::max(size_bytes, 0)));
  return subject;
}

std::optional<CertificateExpiry> FirstExpiry(const STACK_OF(X509) * certificates) {
  // The latest expiry time for each combination of subject and public key.
  std::map<std::pair<std::string, std::string_view>, TimeMs> latest;
  for (int i = 0; i < sk_X509_num(certificates); ++i) {
    const X509* const each = sk_X509_value(certificates, i);
    const ASN1_BIT_STRING* const bits = X509_get0_pubkey_bitstr(each);
    const std::string_view key(reinterpret_cast<const char*>(ASN1_STRING_get0_data(bits)),
                               static_cast<size_t>(ASN1_STRING_length(bits)));
    TimeMs& at_ms = latest[{SubjectOf(each), key}];
    at_ms = std::max(at_ms, UnixMs(X509_get0_notAfter(each)));
  }
  std::optional<CertificateExpiry> first;
  for (const auto& [identity, at_ms] : latest)
    if (!first || at_ms < first->at_ms) first = {identity.first, at_ms};
  return first;
}

}  // namespace

Result<void> InstallForClient(SSL_CTX* settings, const CertificateOptions& options) {
  TRY_VOID(InstallCommon(settings, options));
  if (!options.authorities.given() && !options.authority_folder.given())
    CHECK(SSL_CTX_set_default_verify_paths(settings) == 1);
  SSL_CTX_set_verify(settings, SSL_VERIFY_PEER, nullptr);
  return {};
}

Result<void> InstallForServer(SSL_CTX* settings, const CertificateOptions& options) {
  CHECK(options.certificate.given());
  TRY_VOID(InstallCommon(settings, options));
  TRY_VOID(InstallDhParameters(settings, options.dh_parameters));
  InstallSessions(settings, options);
  if (options.prefers_own_ciphers) SSL_CTX_set_options(settings, SSL_OP_CIPHER_SERVER_PREFERENCE);
  if (options.clients == ClientCertificates::kRequired)
    SSL_CTX_set_verify(settings, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  if (options.clients == ClientCertificates::kOptional)
    SSL_CTX_set_verify(settings, SSL_VERIFY_PEER, nullptr);
  return {};
}

std::optional<CertificateInfo> OwnCertificateOf(const SSL_CTX* settings) {
  const X509* const certificate = SSL_CTX_get0_certificate(settings);
  if (certificate == nullptr) return std::nullopt;
  CertificateInfo info{"", UnixMs(X509_get0_notBefore(certificate)),
                       UnixMs(X509_get0_notAfter(certificate))};
  const ASN1_INTEGER* const serial = X509_get0_serialNumber(certificate);
  for (int i = 0; i < ASN1_STRING_length(serial); ++i)
    info.serial += fmt::format("{:02X}", ASN1_STRING_get0_data(serial)[i]);
  return info;
}

bool MayCoverHost(const SSL_CTX* settings, const std::string& host) {
  X509* const certificate = SSL_CTX_get0_certificate(settings);
  constexpr int kNoAddress = -2;
  const int by_address = X509_check_ip_asc(certificate, host.c_str(), 0);
  const int type = by_address == kNoAddress ? GEN_DNS : GEN_IPADD;
  const bool matches =
      by_address == 1 ||
      (type == GEN_DNS && X509_check_host(certificate, host.data(), host.size(), 0, nullptr) == 1);
  const OpenSslPtr<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  ERR_clear_error();
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i)
    if (sk_GENERAL_NAME_value(names.get(), i)->type == type) return matches;
  return true;
}

std::optional<CertificateExpiry> ChainExpiryOf(SSL_CTX* settings) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(settings, &chain);
  return FirstExpiry(chain);
}

std::optional<CertificateExpiry> AuthorityExpiryOf(SSL_CTX* settings) {
  X509_STORE* const store = SSL_CTX_get_cert_store(settings);
  // OpenSSL loads a certificate from the CA directory only when a verification needs it.
  if (X509* const own = SSL_CTX_get0_certificate(settings)) {
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(settings, &chain);
    const OpenSslPtr<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
    if (X509_STORE_CTX_init(check.get(), store, own, chain) == 1) X509_verify_cert(check.get());
  }
  STACK_OF(X509)* const all = X509_STORE_get1_all_certs(store);
  std::optional<CertificateExpiry> first = FirstExpiry(all);
  sk_X509_pop_free(all, X509_free);
  ERR_clear_error();
  return first;
}

std::optional<CertificateExpiry> PeerExpiryOf(const SSL* connection) {
  return FirstExpiry(SSL_get0_verified_chain(connection));
}

std::optional<CertificateExpiry> FileExpiryOf(const TlsInput& file) {
  const Result<std::vector<CertificatePtr>> certificates = ReadCertificates(file);
  ERR_clear_error();
  if (!certificates) return std::nullopt;
  STACK_OF(X509)* const all = sk_X509_new_null();
  for (const CertificatePtr& each : *certificates) sk_X509_push(all, each.get());
  std::optional<CertificateExpiry> first = FirstExpiry(all);
  sk_X509_free(all);
  return first;
}

}  // namespace cloakroom
