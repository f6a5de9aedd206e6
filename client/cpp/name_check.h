#pragma once

#include <openssl/types.h>

#include <string>
#include <vector>

#include "client/link.h"
#include "store/base/result_type.h"

namespace cloakroom {

/// Has OpenSSL check the server's name during a handshake, so that a server with another name gets
/// neither the client's certificate nor any data. It must live until the handshake has ended.
class NameCheck {
 public:
  /// `connection` leads to `host`. It and `options` must outlive this object.
  NameCheck(SSL* connection, const std::string& host, const TlsOptions& options);
  ~NameCheck();
  NameCheck(const NameCheck&) = delete;
  NameCheck& operator=(const NameCheck&) = delete;

  /// Sets the name to send with SNI, and the names to accept if the options ask for that check.
  ///   errors  kInvalid  the server's name is not a name or address
  [[nodiscard]] Result<void> Install();

  /// After a successful handshake, the name that the certificate has. Empty if it was not checked.
  [[nodiscard]] const std::string& accepted() const { return accepted_; }
  /// After a failed handshake, sentences to append to OpenSSL's verdict. Empty unless the name was
  /// wrong.
  [[nodiscard]] std::string Explanation() const;

 private:
  static int OnVerified(int is_valid, X509_STORE_CTX* chain);

  SSL* const connection_;
  const TlsOptions& options_;
  std::vector<std::string> wanted_;  // one or two names
  std::string accepted_;
  std::string refused_;  // the names of a certificate that has none of `wanted_`
};

}  // namespace cloakroom
