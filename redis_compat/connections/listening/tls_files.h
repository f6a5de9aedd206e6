#pragma once

#include <optional>
#include <string>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/tls/certificates.h"
#include "store/tls/tls_context.h"

namespace cloakroom {

/// The files that the tls-* options name, as they were at one moment. The keys are wiped at its
/// end.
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

  /// Differs if the contents of a file differ.
  [[nodiscard]] std::string Digest() const;
  /// The settings of the connections that the server accepts, and of those that it makes.
  ///   errors  those of TlsContext
  [[nodiscard]] Result<TlsContext> ForAccepting() const { return TlsContext::OfServer(server_); }
  [[nodiscard]] Result<TlsContext> ForConnecting() const;

 private:
  const TlsSettings& settings_;
  CertificateOptions server_;
  TlsInput client_certificate_;
  TlsInput client_key_;
  std::string folder_digest_;  // of the authorities in tls-ca-cert-dir
};

}  // namespace cloakroom
