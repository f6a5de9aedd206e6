#include "store/tls/openssl_records.h"

#include <utility>

#include "store/tls/tls_error.h"

namespace cloakroom {

OpenSslRecords::OpenSslRecords(SslPtr connection, TlsWire& wire, uint32_t records_max)
    : connection_(std::move(connection)), wire_(wire), records_max_(records_max) {
  FreeWipedBuffers();
}

// Without SSL_SENT_SHUTDOWN, SSL_free forgets the session.
OpenSslRecords::~OpenSslRecords() { SSL_set_shutdown(connection_.get(), SSL_SENT_SHUTDOWN); }

Result<TlsRecords::Taken> OpenSslRecords::Read(std::span<char> space) {
  SSL* const tls = connection_.get();
  ForgetTlsErrors();
  size_t size_bytes = 0;
  SSL_clear_mode(tls, SSL_MODE_RELEASE_BUFFERS);
  const int result = SSL_read_ex(tls, space.data(), space.size(), &size_bytes);
  const int error = result == 1 ? SSL_ERROR_NONE : SSL_get_error(tls, result);
  SSL_set_mode(tls, SSL_MODE_RELEASE_BUFFERS);
  has_decrypted_ = result == 1 && size_bytes == space.size() && SSL_pending(tls) > 0;
  if (result == 1 && !has_decrypted_) FreeWipedBuffers();
  if (result == 1) return Taken{size_bytes};
  if (error == SSL_ERROR_WANT_READ) return Taken{};
  if (error == SSL_ERROR_ZERO_RETURN) return Taken{.ended = true};
  return Fail(Code::kUnavailable, TakeTlsError(tls));
}

/// An idle connection keeps no buffers, which saves 34 KB. OpenSSL wipes each byte that it hands
/// out. If it freed its buffer by itself, it would wipe all 16 KiB again, which costs more than
/// decrypting a request.
void OpenSslRecords::FreeWipedBuffers() {
  SSL* const tls = connection_.get();
  SSL_clear_options(tls, SSL_OP_CLEANSE_PLAINTEXT);
  SSL_free_buffers(tls);
  SSL_set_options(tls, SSL_OP_CLEANSE_PLAINTEXT);
}

Result<void> OpenSslRecords::Write(std::string_view bytes) {
  SSL* const tls = connection_.get();
  records_ += static_cast<uint32_t>((bytes.size() + kPlainBytesMax - 1) / kPlainBytesMax);
  ForgetTlsErrors();
  // TLS 1.2 cannot replace a key.
  if (records_ > records_max_ && SSL_version(tls) >= TLS1_3_VERSION &&
      SSL_key_update(tls, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
    records_ = 0;
  size_t size_bytes = 0;
  if (SSL_write_ex(tls, bytes.data(), bytes.size(), &size_bytes) != 1)
    return Fail(Code::kUnavailable, TakeTlsError(tls));
  return {};
}

void OpenSslRecords::End() {
  ForgetTlsErrors();
  SSL_shutdown(connection_.get());
  ForgetTlsErrors();
}

}  // namespace cloakroom
