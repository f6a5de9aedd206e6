#pragma once

#include <optional>
#include <string>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/tls/certificates.h"
#include "store/tls/tls_context.h"

namespace cloakroom {

/// The contents of the files that the tls-* options name. The destructor wipes the private keys.
class TlsFiles {
 public:
  /// `settings` must outlive this object.
  explicit TlsFiles(const TlsSettings& settings);
  ~TlsFiles();
  TlsFiles(const TlsFiles&) = delete;
  TlsFiles& operator=(const TlsFiles&) = delete;

  /// Reads all files.
  ///   errors  kInvalid  the message names the option, the file and the cause
  [[nodiscard]] Result<void> Read();

  /// A digest that changes whenever the contents of a file do.
  [[nodiscard]] std::string Digest() const;
  /// Create the contexts for incoming and outgoing connections. Errors come from TlsContext.
  [[nodiscard]] Result<TlsContext> ForAccepting() const { return TlsContext::OfServer(server_); }
  [[nodiscard]] Result<TlsContext> ForConnecting() const;

 private:
  const TlsSettings& settings_;
  CertificateOptions server_;
  TlsInput client_certificate_;
  TlsInput client_key_;
  std::string folder_digest_;  // digest of the CA files in tls-ca-cert-dir
};

}  // namespace cloakroom
