#include "client/cpp/tls_socket.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cerrno>
#include <cstring>

#include "client/cpp/name_check.h"
#include "store/base/result.h"

namespace cloakroom {
namespace {

using SettingsPtr = std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)>;

/// Returns the message of OpenSSL's first error, and clears its error queue.
std::string TakeError() {
  const unsigned long first = ERR_peek_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(first)) return std::strerror(ERR_GET_REASON(first));
  if (ERR_GET_LIB(first) == ERR_LIB_SSL && ERR_GET_REASON(first) == SSL_R_WRONG_VERSION_NUMBER)
    return "the server does not speak TLS at this port";
  const char* const reason = ERR_reason_error_string(first);
  return reason != nullptr ? reason : "unknown error";
}

tl::unexpected<Error> Unusable(std::string_view what, const std::string& path) {
  return Fail(Code::kInvalid, "{} '{}' cannot be used: {}", what, path, TakeError());
}

/// Supplies the private key's password. Without this callback, OpenSSL would prompt on the
/// terminal.
int GivePassword(char* out, int size_bytes, int /*encrypts*/, void* data) {
  const std::string& password = *static_cast<const std::string*>(data);
  if (password.empty() || password.size() > static_cast<size_t>(size_bytes)) return -1;
  return static_cast<int>(password.copy(out, password.size()));
}

Result<void> UseIdentity(SSL_CTX* settings, const TlsOptions& options) {
  if (options.cert_file.empty()) {
    if (options.key_file.empty()) return {};
    return Fail(Code::kInvalid, "the key '{}' needs its certificate", options.key_file);
  }
  const std::string& key = options.key_file.empty() ? options.cert_file : options.key_file;
  SSL_CTX_set_default_passwd_cb(settings, GivePassword);
  SSL_CTX_set_default_passwd_cb_userdata(settings, const_cast<std::string*>(&options.key_password));
  if (SSL_CTX_use_certificate_chain_file(settings, options.cert_file.c_str()) != 1)
    return Unusable("the certificate", options.cert_file);
  if (SSL_CTX_use_PrivateKey_file(settings, key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(settings) != 1)
    return Unusable("the key", key);
  SSL_CTX_set_default_passwd_cb(settings, nullptr);
  SSL_CTX_set_default_passwd_cb_userdata(settings, nullptr);
  return {};
}

Result<SettingsPtr> SettingsOf(const TlsOptions& options) {
  SettingsPtr owned(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  SSL_CTX* const settings = owned.get();
  if (settings == nullptr) return Fail(Code::kUnavailable, "{}", TakeError());
  // Require TLS 1.2, but keep a higher minimum from the system's configuration.
  if (SSL_CTX_get_min_proto_version(settings) < TLS1_2_VERSION)
    SSL_CTX_set_min_proto_version(settings, TLS1_2_VERSION);
  // A missing TLS close_notify is harmless, because RESP framing reveals a truncated reply.
  SSL_CTX_set_options(settings, SSL_OP_IGNORE_UNEXPECTED_EOF);
  if (!options.ca_file.empty() && SSL_CTX_load_verify_file(settings, options.ca_file.c_str()) != 1)
    return Unusable("the CA certificate", options.ca_file);
  if (!options.ca_folder.empty() &&
      SSL_CTX_load_verify_dir(settings, options.ca_folder.c_str()) != 1)
    return Unusable("the CA directory", options.ca_folder);
  if (options.ca_file.empty() && options.ca_folder.empty())
    SSL_CTX_set_default_verify_paths(settings);
  if (options.check != TlsOptions::Check::kNothing)
    SSL_CTX_set_verify(settings, SSL_VERIFY_PEER, nullptr);
  TRY_VOID(UseIdentity(settings, options));
  return owned;
}

/// Repeats `call` while signals interrupt it, and returns its result.
template <typename Call>
int Uninterrupted(const SSL* connection, Call call) {
  for (;;) {
    ERR_clear_error();
    errno = 0;
    const int result = call();
    if (result == 1 || errno != EINTR || SSL_get_error(connection, result) == SSL_ERROR_SSL)
      return result;
  }
}

}  // namespace

void TlsSocket::FreeConnection::operator()(SSL* connection) const { SSL_free(connection); }

Result<std::unique_ptr<TlsSocket>> TlsSocket::Open(int fd, const std::string& host,
                                                   const TlsOptions& options) {
  ERR_clear_error();
  TRY(const SettingsPtr settings, SettingsOf(options));
  auto self = std::make_unique<TlsSocket>();
  self->connection_.reset(SSL_new(settings.get()));
  SSL* const connection = self->connection_.get();
  if (connection == nullptr || SSL_set_fd(connection, fd) != 1)
    return Fail(Code::kUnavailable, "{}", TakeError());
  NameCheck names(connection, host, options);
  TRY_VOID(names.Install());
  const int result = Uninterrupted(connection, [&] { return SSL_connect(connection); });
  if (result == 1) {
    self->verified_name_ = names.accepted();
    return self;
  }
  if (SSL_get_error(connection, result) == SSL_ERROR_WANT_READ)
    return Fail(Code::kUnavailable,
                "TLS handshake failed: the server has not answered in time. Is this its TLS port?");
  const Error error = self->Failed(result).value();
  const long verdict = SSL_get_verify_result(connection);
  if (verdict == X509_V_OK || options.check == TlsOptions::Check::kNothing)
    return Fail(Code::kUnavailable, "TLS handshake failed: {}", error.message);
  return Fail(Code::kUnavailable, "the server's certificate is refused: {}{}",
              X509_verify_cert_error_string(verdict), names.Explanation());
}

tl::unexpected<Error> TlsSocket::Failed(int result) const {
  const int system = errno;
  const int kind = SSL_get_error(connection_.get(), result);
  const std::string reason = TakeError();
  if (kind == SSL_ERROR_SSL) return Fail(Code::kUnavailable, "{}", reason);
  if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE)
    return Fail(Code::kUnavailable, "the server has not answered in time");
  if (system == 0) return Fail(Code::kClosed, "Server closed the connection");
  return Fail(Code::kUnavailable, "{}", std::strerror(system));
}

Result<void> TlsSocket::Write(std::string_view bytes) {
  SSL* const connection = connection_.get();
  size_t size_bytes = 0;
  const int result = Uninterrupted(connection, [&] {
    return SSL_write_ex(connection, bytes.data(), bytes.size(), &size_bytes);
  });
  // With TLS 1.3, the server rejects a client certificate after the handshake. Ignore the write
  // error, so that the next Read() reports the reason.
  if (result == 1 || errno == EPIPE || errno == ECONNRESET) return {};
  return Failed(result);
}

Result<size_t> TlsSocket::Read(std::span<char> out) {
  SSL* const connection = connection_.get();
  size_t size_bytes = 0;
  const int result = Uninterrupted(
      connection, [&] { return SSL_read_ex(connection, out.data(), out.size(), &size_bytes); });
  if (result == 1) return size_bytes;
  return Failed(result);
}

}  // namespace cloakroom
