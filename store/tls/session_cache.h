#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <deque>
#include <string>
#include <unordered_map>

#include "store/tls/openssl_ptr.h"

namespace cloakroom {

/// The sessions that the clients of an SSL_CTX can resume. With TLS 1.3 a ticket is only the name
/// of an entry here.
///
/// OpenSSL has two ways of its own. Its tickets carry the whole session, and it parses the client's
/// certificate again for each one, which takes an eighth of a handshake. Its cache keeps parsed
/// certificates, which are several times as large as encoded ones. This cache keeps encoded
/// sessions. It keeps the newest ones of clients that do resume in parsed form too, because parsing
/// a certificate takes a third of a resumption.
class SessionCache {
 public:
  /// `settings` owns the cache from now on, and wipes it at its end.
  ///   sessions_max  beyond so many, the oldest is forgotten; 0: no limit
  static void Install(SSL_CTX* settings, uint32_t sessions_max);

 private:
  static constexpr size_t kParsedMax = 256;

  struct Entry {
    std::string encoded;
    OpenSslPtr<SSL_SESSION, SSL_SESSION_free> parsed;  // or nullptr
    int64_t ends_s = 0;                                // by the wall clock of OpenSSL
    ~Entry();
  };

  explicit SessionCache(uint32_t sessions_max) : sessions_max_(sessions_max) {}
  [[nodiscard]] static SessionCache& Of(const SSL_CTX* settings);
  static int ChooseTickets(SSL* connection, int* alert, void* unused);
  static int Add(SSL* connection, SSL_SESSION* session);
  static SSL_SESSION* Find(SSL* connection, const unsigned char* id, int id_bytes, int* copies);
  static void Remove(SSL_CTX* settings, SSL_SESSION* session);
  void MakeRoom(int64_t now_s);
  void KeepParsed(Entry& entry, const SSL_SESSION* session);

  const uint32_t sessions_max_;
  std::unordered_map<std::string, Entry> entries_;  // by id, which the server has drawn
  std::deque<std::string> ids_;                     // the oldest first; some may have been removed
  std::deque<std::string> parsed_ids_;  // of parsed sessions; some may have been removed
};

}  // namespace cloakroom
