#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/tls/ssl_ptr.h"
#include "store/tls/tls_context.h"
#include "store/tls/tls_wire.h"

namespace cloakroom {

/// The OpenSSL state of one connection, which performs the handshake and exchanges records over a
/// TlsWire. Errors are kUnavailable, with a log message. After an error, only destroy the object.
class TlsConnection {
 public:
  /// The maximum plaintext size of a TLS record.
  static constexpr size_t kPlainBytesMax = size_t{16} << 10;

  ///   host         see TlsContext::NewConnection
  ///   records_max  see TlsLayer
  TlsConnection(TlsContext context, TlsWire& wire, bool is_client, const std::string& host,
                uint32_t records_max);
  ~TlsConnection();
  TlsConnection(const TlsConnection&) = delete;
  TlsConnection& operator=(const TlsConnection&) = delete;

  /// Advances the handshake as far as the received bytes allow.
  ///   returns  the peer on success, or nullopt if more input is needed
  [[nodiscard]] Result<std::optional<TlsPeer>> Handshake();

  struct Taken {
    size_t size_bytes = 0;  // 0 if the record is incomplete or has no application data
    bool ended = false;     // the peer has sent close_notify
  };
  /// Whether decrypted bytes are waiting for Read.
  [[nodiscard]] bool has_decrypted() const { return SSL_pending(connection_.get()) > 0; }
  /// Decrypts input into `space`, which must not be empty. May write to the wire, e.g. an alert.
  [[nodiscard]] Result<Taken> Read(std::span<char> space);
  /// Writes all of `bytes` to the wire.
  [[nodiscard]] Result<void> Write(std::string_view bytes);
  /// Keeps the record buffers from now on. Plaintext is still wiped as it is read.
  void KeepBuffers();
  /// Sends close_notify.
  void End();

 private:
  const TlsContext context_;
  const SslPtr connection_;
  const uint32_t records_max_;
  uint32_t records_ = 0;  // written with the current key
};

}  // namespace cloakroom
