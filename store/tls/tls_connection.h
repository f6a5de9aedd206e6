#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/tls/openssl_ptr.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_wire.h"

namespace cloakroom {

/// OpenSSL's state of one connection: the handshake, and then the records on a TlsWire. Errors are
/// kUnavailable, with a message for the log. After one, only the destructor may be called.
class TlsConnection {
 public:
  /// The most bytes that one record carries.
  static constexpr size_t kPlainBytesMax = size_t{16} << 10;

  ///   host         that of TlsContext::NewConnection
  ///   records_max  see TlsLayer
  TlsConnection(TlsContext context, TlsWire& wire, bool is_client, const std::string& host,
                uint32_t records_max);
  ~TlsConnection();
  TlsConnection(const TlsConnection&) = delete;
  TlsConnection& operator=(const TlsConnection&) = delete;

  /// Goes on with the handshake as far as the bytes on the wire allow.
  ///   returns  the peer when the handshake has succeeded; no value: more bytes must arrive
  [[nodiscard]] Result<std::optional<TlsPeer>> Handshake();

  struct Taken {
    size_t size_bytes = 0;  // 0: no record is whole, or the one that was read has no data
    bool ended = false;     // the peer has said that it sends no more
  };
  /// Whether Read has the rest of a record to hand out.
  [[nodiscard]] bool has_decrypted() const { return SSL_pending(connection_.get()) > 0; }
  /// Puts received bytes into `space`, which is not empty. It may write to the wire, such as an
  /// alert.
  [[nodiscard]] Result<Taken> Read(std::span<char> space);
  /// Writes all of `bytes` to the wire.
  [[nodiscard]] Result<void> Write(std::string_view bytes);
  /// Tells the peer that nothing follows.
  void End();

 private:
  const TlsContext context_;
  const SslPtr connection_;
  const uint32_t records_max_;
  uint32_t records_ = 0;  // written with the present key
};

}  // namespace cloakroom
