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

/// TLS over a blocking socket. The hiredis of Debian 12 has none.
class TlsSocket {
 public:
  /// Shakes hands over `fd`, which is connected to `host` and must outlive the result. The timeouts
  /// of the socket apply.
  ///   errors  kInvalid      a file of `options` cannot be used; the message names it
  ///           kUnavailable  the handshake has failed
  [[nodiscard]] static Result<std::unique_ptr<TlsSocket>> Open(int fd, const std::string& host,
                                                               const TlsOptions& options);

  /// Sends all bytes.
  ///   errors  kUnavailable  the connection is broken, or the time is up
  [[nodiscard]] Result<void> Write(std::string_view bytes);
  /// Waits for at least one byte, and returns how many are in `out`.
  ///   errors  kUnavailable  as for Write, or the server has closed the connection
  [[nodiscard]] Result<size_t> Read(std::span<char> out);

 private:
  struct FreeConnection {
    void operator()(ssl_st* connection) const;
  };
  [[nodiscard]] tl::unexpected<Error> Failed(int result) const;

  std::unique_ptr<ssl_st, FreeConnection> connection_;
};

}  // namespace cloakroom
