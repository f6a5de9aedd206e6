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

/// A setting of TLS, with the words by which errors name it.
struct TlsInput {
  std::string name{};  // such as "tls-cert-file '/etc/server.crt'"; empty: there is no such setting
  std::string text{};  // of a file: its contents

  [[nodiscard]] bool given() const { return !name.empty(); }
};

/// What a server asks of its clients.
enum class ClientCertificates : uint8_t {
  kRequired,
  kIgnored,
  kOptional,  // a client may have none, but one that it shows must be valid
};

/// How one side of TLS connections proves who it is, and whom it trusts. Files are in PEM format.
struct CertificateOptions {
  TlsInput certificate{};  // the own one first, then those that lead to the authority
  TlsInput key{};
  std::string_view key_password{};

  // With neither of these, a client trusts the authorities of the system.
  TlsInput authorities{};
  TlsInput authority_folder{};  // the path of a folder that `openssl rehash` has prepared

  TlsInput protocols{};      // "TLSv1.2", "TLSv1.3" or both, separated by blanks
  TlsInput ciphers{};        // of TLS 1.2, in OpenSSL's syntax
  TlsInput cipher_suites{};  // of TLS 1.3

  // Of a server alone.
  ClientCertificates clients = ClientCertificates::kRequired;
  TlsInput dh_parameters{};
  bool prefers_own_ciphers = false;
  bool resumes = true;        // clients may resume sessions
  uint32_t sessions_max = 0;  // how many are kept for clients without tickets; 0: no limit
  uint32_t session_s = 300;   // how long a session can be resumed
};

/// What people ask about a certificate.
struct CertificateFacts {
  std::string serial;  // in hex digits
  TimeMs not_before_ms = 0;
  TimeMs not_after_ms = 0;
};

/// The certificate that expires first among several.
struct CertificateExpiry {
  std::string subject;  // printable
  TimeMs at_ms = 0;
};
/// How long before its expiry a certificate is reported. docker/alerts.yml has the same limit.
inline constexpr TimeMs kExpiryNoticeMs = TimeMs{7} * 86'400'000;

/// Fills `settings` for a client or a server.
///   errors  kInvalid  the message names the input and the cause
[[nodiscard]] Result<void> InstallForClient(ssl_ctx_st* settings,
                                            const CertificateOptions& options);
[[nodiscard]] Result<void> InstallForServer(ssl_ctx_st* settings,
                                            const CertificateOptions& options);

/// The own certificate of `settings`. Nothing: there is none.
[[nodiscard]] std::optional<CertificateFacts> OwnCertificateOf(const ssl_ctx_st* settings);
/// Whether a peer that verifies names accepts the own certificate for `host`. A certificate that
/// lists only names is not judged for an address, nor the reverse.
[[nodiscard]] bool MayCoverHost(const ssl_ctx_st* settings, const std::string& host);

// These find the first expiry among certificates. One that is there again with the same subject and
// key counts with its later date. Nothing: there are no certificates.

/// The intermediate certificates that are sent with the own one.
[[nodiscard]] std::optional<CertificateExpiry> ChainExpiryOf(ssl_ctx_st* settings);
/// All of the CA file, and those of the CA folder that the own certificate depends on.
[[nodiscard]] std::optional<CertificateExpiry> AuthorityExpiryOf(ssl_ctx_st* settings);
/// The chain that the handshake has verified. A resumed session has none.
[[nodiscard]] std::optional<CertificateExpiry> PeerExpiryOf(const ssl_st* connection);
[[nodiscard]] std::optional<CertificateExpiry> FileExpiryOf(const TlsInput& file);

}  // namespace cloakroom
