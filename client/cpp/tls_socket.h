#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "client/link.h"
#include "store/base/result_type.h"

struct ssl_st;  // OpenSSL's SSL

namespace cloakroom {

/// TLS over a blocking socket. Needed because Debian 12's hiredis has no TLS support.
class TlsSocket {
 public:
  /// Performs the handshake over `fd`, which must be connected to `host` and outlive the
  /// result. The socket's timeouts apply.
  ///   errors  kInvalid      a file in `options` is unusable; the message names it
  ///           kUnavailable  the handshake failed. For a wrong name, the message has "hostname
  ///                         mismatch" or "IP address mismatch", and the certificate's names
  [[nodiscard]] static Result<std::unique_ptr<TlsSocket>> Open(int fd, const std::string& host,
                                                               const TlsOptions& options);

  /// Sends all bytes.
  ///   errors  kUnavailable  the connection broke or timed out
  [[nodiscard]] Result<void> Write(std::string_view bytes);
  /// Blocks until at least one byte arrives, and returns the number of bytes stored in `out`.
  ///   errors  kUnavailable  the connection broke, timed out, or was closed by the server
  [[nodiscard]] Result<size_t> Read(std::span<char> out);

  /// See Link::verified_name.
  [[nodiscard]] const std::string& verified_name() const { return verified_name_; }

 private:
  struct FreeConnection {
    void operator()(ssl_st* connection) const;
  };
  [[nodiscard]] tl::unexpected<Error> Failed(int result) const;

  std::unique_ptr<ssl_st, FreeConnection> connection_;
  std::string verified_name_;
};

}  // namespace cloakroom
