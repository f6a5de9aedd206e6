#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX
struct ssl_st;      // OpenSSL's SSL

namespace cloakroom {

/// A TLS setting, with its name for error messages.
struct TlsInput {
  std::string name{};  // such as "tls-cert-file '/etc/server.crt'"; empty if not set
  std::string text{};  // the value, or the contents of the file

  [[nodiscard]] bool given() const { return !name.empty(); }
};

/// Whether a server requires client certificates.
enum class ClientCertificates : uint8_t {
  kRequired,
  kIgnored,
  kOptional,  // a certificate is not required, but must be valid if presented
};

/// The identity and trusted CAs of one TLS endpoint. Files are in PEM format.
struct CertificateOptions {
  TlsInput certificate{};  // the leaf certificate, then the intermediates
  TlsInput key{};
  std::string_view key_password{};

  // If neither is set, a client trusts the system's CAs.
  TlsInput authorities{};
  TlsInput authority_folder{};  // path of a directory prepared with `openssl rehash`

  TlsInput protocols{};      // "TLSv1.2", "TLSv1.3" or both, separated by spaces
  TlsInput ciphers{};        // for TLS 1.2, in OpenSSL's syntax
  TlsInput cipher_suites{};  // for TLS 1.3

  // Server only.
  ClientCertificates clients = ClientCertificates::kRequired;
  TlsInput dh_parameters{};
  bool prefers_own_ciphers = false;
  bool resumes = true;        // clients may resume sessions
  uint32_t sessions_max = 0;  // cache size for clients without tickets; 0: no limit
  uint32_t session_s = 300;   // how long a session can be resumed
};

/// The serial number and validity period of a certificate.
struct CertificateInfo {
  std::string serial;  // in hex digits
  TimeMs not_before_ms = 0;
  TimeMs not_after_ms = 0;
};

/// The certificate that expires first among several.
struct CertificateExpiry {
  std::string subject;  // printable
  TimeMs at_ms = 0;
};
/// How long before expiry a certificate triggers a warning. docker/alerts.yml uses the same limit.
inline constexpr TimeMs kExpiryNoticeMs = TimeMs{7} * 86'400'000;

/// Configures `settings` for a client or a server.
///   errors  kInvalid  the message names the input and the cause
[[nodiscard]] Result<void> InstallForClient(ssl_ctx_st* settings,
                                            const CertificateOptions& options);
[[nodiscard]] Result<void> InstallForServer(ssl_ctx_st* settings,
                                            const CertificateOptions& options);

/// This endpoint's certificate, if it has one.
[[nodiscard]] std::optional<CertificateInfo> OwnCertificateOf(const ssl_ctx_st* settings);
/// Whether hostname verification might accept this endpoint's certificate for `host`. Also true if
/// the certificate has no subject alternative name of that kind (DNS name or IP address).
[[nodiscard]] bool MayCoverHost(const ssl_ctx_st* settings, const std::string& host);

// These return the earliest expiry in a set of certificates, or nullopt if the set is empty. Among
// certificates with the same subject and key, only the latest expiry counts.

/// Checks the intermediate certificates that this endpoint sends.
[[nodiscard]] std::optional<CertificateExpiry> ChainExpiryOf(ssl_ctx_st* settings);
/// Checks the whole CA file, and those in the CA directory that this endpoint's chain needs.
[[nodiscard]] std::optional<CertificateExpiry> AuthorityExpiryOf(ssl_ctx_st* settings);
/// Checks the chain verified in the handshake. A resumed session has none.
[[nodiscard]] std::optional<CertificateExpiry> PeerExpiryOf(const ssl_st* connection);
[[nodiscard]] std::optional<CertificateExpiry> FileExpiryOf(const TlsInput& file);

}  // namespace cloakroom
