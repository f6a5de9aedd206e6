#include "bench/load/tls_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <fstream>
#include <sstream>

#include "store/base/check.h"
#include "store/tls/tls_error.h"

namespace cloakroom::bench {
namespace {

Result<TlsInput> ReadPem(std::string_view option, const std::string& path) {
  if (path.empty()) return TlsInput();
  const std::ifstream file(path);
  if (!file) return Fail(Code::kInvalid, "{}: cannot read '{}'", option, path);
  std::ostringstream text;
  text << file.rdbuf();
  return TlsInput{fmt::format("{} '{}'", option, path), text.str()};
}

}  // namespace

Result<TlsContext> LoadTls(const TlsPaths& paths, const TlsHabits& habits) {
  CertificateOptions options;
  TRY(options.authorities, ReadPem("--cacert", paths.authority));
  TRY(options.certificate, ReadPem("--cert", paths.certificate));
  TRY(options.key, ReadPem("--key", paths.key));
  TRY(TlsContext context, TlsContext::OfClient(options));
  const std::unique_ptr<SSL, decltype(&SSL_free)> trial(context.NewConnection("localhost"),
                                                        SSL_free);
  if (!habits.group.empty() && SSL_set1_groups_list(trial.get(), habits.group.c_str()) != 1)
    return Fail(Code::kInvalid, "--group: OpenSSL does not know '{}'", habits.group);
  return context;
}

void TlsSession::Free::operator()(SSL* connection) const { SSL_free(connection); }
void TlsSession::Free::operator()(SSL_SESSION* session) const { SSL_SESSION_free(session); }

void TlsSession::Begin(const TlsContext& context, const std::string& host,
                       const TlsHabits& habits) {
  std::unique_ptr<SSL_SESSION, Free> earlier;
  if (habits.resumes && connection_ != nullptr) {
    earlier.reset(SSL_get1_session(connection_.get()));
    SSL_set_shutdown(connection_.get(), SSL_SENT_SHUTDOWN);  // otherwise OpenSSL forgets it
  }
  connection_.reset(context.NewConnection(host));
  if (earlier != nullptr) SSL_set_session(connection_.get(), earlier.get());
  if (!habits.group.empty()) SSL_set1_groups_list(connection_.get(), habits.group.c_str());
  // The load must not be slower than the server.
  SSL_clear_mode(connection_.get(), SSL_MODE_RELEASE_BUFFERS);
  received_ = BIO_new(BIO_s_mem());
  unsent_ = BIO_new(BIO_s_mem());
  SSL_set_bio(connection_.get(), received_, unsent_);
  SSL_connect(connection_.get());
}

bool TlsSession::open() const { return SSL_is_init_finished(connection_.get()) == 1; }

Result<void> TlsSession::Receive(std::string_view bytes, std::string& plain) {
  CHECK(BIO_write(received_, bytes.data(), static_cast<int>(bytes.size())) > 0);
  std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
  while (BIO_ctrl_pending(received_) > 0) {
    size_t size_bytes = 0;
    if (SSL_read_ex(connection_.get(), record.data(), record.size(), &size_bytes) == 1) {
      plain.append(record.data(), size_bytes);
      continue;
    }
    const int error = SSL_get_error(connection_.get(), 0);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_ZERO_RETURN) break;
    return Fail(Code::kUnavailable, TakeTlsError(connection_.get()));
  }
  return {};
}

void TlsSession::Send(std::string& plain, std::string& bytes) {
  if (!plain.empty() && open()) {
    size_t size_bytes = 0;
    // If the server has ended the connection, the next read tells so.
    if (SSL_write_ex(connection_.get(), plain.data(), plain.size(), &size_bytes) != 1)
      ERR_clear_error();
    plain.clear();
  }
  char* first = nullptr;
  const long size_bytes = BIO_get_mem_data(unsent_, &first);
  if (size_bytes == 0) return;
  bytes.append(first, static_cast<size_t>(size_bytes));
  (void)BIO_reset(unsent_);
}

}  // namespace cloakroom::bench
