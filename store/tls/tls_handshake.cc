#include "store/tls/tls_handshake.h"

#include <string_view>
#include <utility>

#include "store/base/check.h"
#include "store/tls/openssl_records.h"
#include "store/tls/tls13_records.h"
#include "store/tls/tls_error.h"

namespace cloakroom {

TlsHandshake::TlsHandshake(TlsContext context, TlsWire& wire, bool is_client,
                           const std::string& host)
    : context_(std::move(context)), wire_(wire), connection_(context_.NewConnection(host)) {
  SSL* const tls = connection_.get();
  BIO* const bio = wire_.NewBio();
  SSL_set_bio(tls, bio, bio);  // takes over the one reference
  CHECK(SSL_set_app_data(tls, this) == 1);
  SSL_set_msg_callback(tls, NoteMessage);
  if (is_client)
    SSL_set_connect_state(tls);
  else
    SSL_set_accept_state(tls);
}

/// OpenSSL tells each secret when it begins to use it, in a line "LABEL RANDOM SECRET".
void TlsHandshake::NoteSecret(const SSL* connection, const char* line) {
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(connection));
  const std::string_view text = line;
  const bool of_server = text.starts_with("SERVER_TRAFFIC_SECRET_0 ");
  if (!of_server && !text.starts_with("CLIENT_TRAFFIC_SECRET_0 ")) return;
  TrafficSecret& secret = of_server == (SSL_is_server(connection) == 1) ? self->own_ : self->peer_;
  CHECK(OPENSSL_hexstr2buf_ex(secret.bytes.data(), secret.bytes.size(), &secret.size_bytes,
                              line + text.rfind(' ') + 1, '\0') == 1);
}

void TlsHandshake::NoteMessage(int written, int /*version*/, int type, const void* bytes,
                               size_t size_bytes, SSL* connection, void* /*unused*/) {
  auto* const self = static_cast<TlsHandshake*>(SSL_get_app_data(connection));
  const int message =
      type == SSL3_RT_HANDSHAKE && size_bytes > 0 ? *static_cast<const unsigned char*>(bytes) : -1;
  if (message == SSL3_MT_FINISHED) {
    self->finishes_ = SSL_version(connection) == TLS1_3_VERSION;
    self->AskForSecrets(self->finishes_);
  }
  if (message == SSL3_MT_NEWSESSION_TICKET && written == 1) ++self->tickets_;
  // A server sends its ticket with the key that the records will use. That uses up a nonce.
  TrafficSecret& secret = written == 1 ? self->own_ : self->peer_;
  if (type == SSL3_RT_HEADER && secret.size_bytes > 0) ++secret.records;
}

/// OpenSSL 3.0 takes 5 us to write out each secret. So it is asked only for the last ones. The
/// callback is set on the SSL_CTX, which all connections share. So a context serves one thread.
void TlsHandshake::AskForSecrets(bool asks) {
  SSL_CTX_set_keylog_callback(SSL_get_SSL_CTX(connection_.get()), asks ? NoteSecret : nullptr);
}

Result<std::optional<TlsPeer>> TlsHandshake::Continue() {
  SSL* const tls = connection_.get();
  ForgetTlsErrors();
  AskForSecrets(finishes_);
  const int error = SSL_get_error(tls, SSL_do_handshake(tls));
  AskForSecrets(false);
  if (error == SSL_ERROR_WANT_READ) return std::nullopt;
  if (error != SSL_ERROR_NONE) return Fail(Code::kUnavailable, TakeTlsError(tls));
  TRY(TlsPeer peer, context_.PeerOf(tls));
  return peer;
}

std::unique_ptr<TlsRecords> TlsHandshake::HandOver(uint32_t records_max) {
  SSL* const tls = connection_.get();
  SSL_set_msg_callback(tls, nullptr);
  SSL_set_app_data(tls, nullptr);
  const std::optional<TrafficSuite> suite =
      TrafficSuite::Of(SSL_CIPHER_get_protocol_id(SSL_get_current_cipher(tls)));
  const uint8_t limit = SSL_SESSION_get_max_fragment_length(SSL_get_session(tls));
  const bool is_limited =
      limit >= TLSEXT_max_fragment_length_512 && limit <= TLSEXT_max_fragment_length_4096;
  // Invariant: each record that has used these keys is counted, and none has been read in part.
  // Why: a wrong count would use a nonce twice.
  const bool is_known = own_.size_bytes > 0 && peer_.size_bytes > 0 && own_.records == tickets_ &&
                        peer_.records == 0 && SSL_has_pending(tls) == 0;
  if (!suite || is_limited || !is_known)
    return std::make_unique<OpenSslRecords>(std::move(connection_), wire_, records_max);
  SSL_set_shutdown(tls, SSL_SENT_SHUTDOWN);  // otherwise SSL_free forgets the session
  return std::make_unique<Tls13Records>(
      Tls13Records::Secrets{*suite, own_, peer_, SSL_is_server(tls) == 0}, wire_, records_max);
}

}  // namespace cloakroom
