#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/tls/tls_context.h"

struct bio_st;          // OpenSSL's BIO
struct ssl_session_st;  // OpenSSL's SSL_SESSION

namespace cloakroom::bench {

/// The paths of PEM files. Empty: there is none.
struct TlsPaths {
  std::string authority;
  std::string certificate;
  std::string key;
};

/// How each connection of a run begins.
struct TlsHabits {
  bool resumes = false;  // it offers the session of the connection before
  std::string group;     // of its key exchange, such as X25519; empty: as the system prefers
};

/// The settings of all connections of a run.
///   errors  kInvalid  names the option, the file and the cause
[[nodiscard]] Result<TlsContext> LoadTls(const TlsPaths& paths, const TlsHabits& habits);

/// The TLS of one client, between its plain bytes and those of its socket.
class TlsSession {
 public:
  /// Begins a connection, in place of the one before.
  void Begin(const TlsContext& context, const std::string& host, const TlsHabits& habits);
  /// Whether the handshake has ended.
  [[nodiscard]] bool open() const;

  /// Takes bytes of the socket, and appends what they mean to `plain`.
  ///   errors  kUnavailable  the handshake has failed, or the server has refused the connection
  [[nodiscard]] Result<void> Receive(std::string_view bytes, std::string& plain);
  /// Encrypts all of `plain` and empties it, if the handshake has ended. Appends all that is to be
  /// sent to `bytes`.
  void Send(std::string& plain, std::string& bytes);

 private:
  struct Free {
    void operator()(ssl_st* connection) const;
    void operator()(ssl_session_st* session) const;
  };
  std::unique_ptr<ssl_st, Free> connection_;
  bio_st* received_ = nullptr;  // connection_ owns it
  bio_st* unsent_ = nullptr;    // connection_ owns it
};

}  // namespace cloakroom::bench
