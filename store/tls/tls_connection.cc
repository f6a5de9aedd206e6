#include "store/tls/tls_connection.h"

#include <utility>

#include "store/tls/tls_error.h"

namespace cloakroom {

TlsConnection::TlsConnection(TlsContext context, TlsWire& wire, bool is_client,
                             const std::string& host, uint32_t records_max)
    : context_(std::move(context)),
      connection_(context_.NewConnection(host)),
      records_max_(records_max) {
  SSL* const tls = connection_.get();
  BIO* const bio = wire.NewBio();
  SSL_set_bio(tls, bio, bio);  // The connection takes ownership of the BIO.
  if (is_client)
    SSL_set_connect_state(tls);
  else
    SSL_set_accept_state(tls);
}

// Without SSL_SENT_SHUTDOWN, SSL_free discards the session. Many clients omit close_notify.
TlsConnection::~TlsConnection() { SSL_set_shutdown(connection_.get(), SSL_SENT_SHUTDOWN); }

Result<std::optional<TlsPeer>> TlsConnection::Handshake() {
  SSL* const tls = connection_.get();
  ForgetTlsErrors();
  const int error = SSL_get_error(tls, SSL_do_handshake(tls));
  if (error == SSL_ERROR_WANT_READ) return std::nullopt;
  if (error != SSL_ERROR_NONE) {
    const Code code = IsKeyMismatch(tls) ? Code::kWrongPass : Code::kUnavailable;
    return Fail(code, TakeTlsError(tls));
  }
  TRY(TlsPeer peer, context_.PeerOf(tls));
  return peer;
}

Result<TlsConnection::Taken> TlsConnection::Read(std::span<char> space) {
  SSL* const tls = connection_.get();
  ForgetTlsErrors();
  size_t size_bytes = 0;
  const int result = SSL_read_ex(tls, space.data(), space.size(), &size_bytes);
  if (result == 1) return Taken{size_bytes};
  const int error = SSL_get_error(tls, result);
  if (error == SSL_ERROR_WANT_READ) return Taken{};
  if (error == SSL_ERROR_ZERO_RETURN) return Taken{.ended = true};
  return Fail(Code::kUnavailable, TakeTlsError(tls));
}

Result<void> TlsConnection::Write(std::string_view bytes) {
  SSL* const tls = connection_.get();
  records_ += static_cast<uint32_t>((bytes.size() + kPlainBytesMax - 1) / kPlainBytesMax);
  ForgetTlsErrors();
  // TLS 1.2 does not support key updates.
  if (records_ > records_max_ && SSL_version(tls) >= TLS1_3_VERSION &&
      SSL_key_update(tls, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
    records_ = 0;
  size_t size_bytes = 0;
  if (SSL_write_ex(tls, bytes.data(), bytes.size(), &size_bytes) != 1)
    return Fail(Code::kUnavailable, TakeTlsError(tls));
  return {};
}

void TlsConnection::KeepBuffers() {
  SSL_clear_mode(connection_.get(), SSL_MODE_RELEASE_BUFFERS);
  // Since OpenSSL 3.2, the record layer has a copy of the mode, which only SSL_set_mode updates.
  SSL_set_mode(connection_.get(), 0);
}

void TlsConnection::End() {
  ForgetTlsErrors();
  SSL_shutdown(connection_.get());
  ForgetTlsErrors();
}

}  // namespace cloakroom
