#include "store/tls/session_cache.h"

#include <openssl/crypto.h>

namespace cloakroom {
namespace {

std::string IdOf(const SSL_SESSION* session) {
  unsigned size_bytes = 0;
  const unsigned char* const id = SSL_SESSION_get_id(session, &size_bytes);
  return {reinterpret_cast<const char*>(id), size_bytes};
}

}  // namespace

SessionCache::Entry::~Entry() { OPENSSL_cleanse(encoded.data(), encoded.size()); }

void SessionCache::Install(SSL_CTX* settings, uint32_t sessions_max) {
  OwnedBySettings<SessionCache>::Give(settings, new SessionCache(sessions_max));
  SSL_CTX_set_session_cache_mode(settings, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_sess_set_new_cb(settings, Add);
  SSL_CTX_sess_set_get_cb(settings, Find);
  SSL_CTX_sess_set_remove_cb(settings, Remove);
  SSL_CTX_set_client_hello_cb(settings, ChooseTickets, nullptr);
}

SessionCache& SessionCache::Of(const SSL_CTX* settings) {
  return OwnedBySettings<SessionCache>::Of(settings);
}

/// Clients of TLS 1.2 keep OpenSSL's tickets, because some of them can resume in no other way.
int SessionCache::ChooseTickets(SSL* connection, int* /*alert*/, void* /*unused*/) {
  const unsigned char* body = nullptr;
  size_t size_bytes = 0;
  const bool offers_13 =
      SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_key_share, &body, &size_bytes) == 1;
  if (offers_13 && SSL_get_max_proto_version(connection) >= TLS1_3_VERSION)
    SSL_set_options(connection, SSL_OP_NO_TICKET);
  return SSL_CLIENT_HELLO_SUCCESS;
}

/// Returns 0, by which OpenSSL learns that `session` itself is not kept.
int SessionCache::Add(SSL* connection, SSL_SESSION* session) {
  const int size_bytes = i2d_SSL_SESSION(session, nullptr);
  if (size_bytes <= 0) return 0;
  SessionCache& self = Of(SSL_get_SSL_CTX(connection));
  const int64_t now_s = SSL_SESSION_get_time(session);
  self.MakeRoom(now_s);
  Entry& entry = self.entries_[self.ids_.emplace_back(IdOf(session))];
  entry.ends_s = now_s + SSL_SESSION_get_timeout(session);
  entry.encoded.resize(static_cast<size_t>(size_bytes));
  auto* out = reinterpret_cast<unsigned char*>(entry.encoded.data());
  i2d_SSL_SESSION(session, &out);
  if (SSL_session_reused(connection) == 1) self.KeepParsed(entry, session);
  return 0;
}

/// A copy of a session shares its certificate.
void SessionCache::KeepParsed(Entry& entry, const SSL_SESSION* session) {
  if (parsed_ids_.size() == kParsedMax) {
    if (const auto oldest = entries_.find(parsed_ids_.front()); oldest != entries_.end())
      oldest->second.parsed.reset();
    parsed_ids_.pop_front();
  }
  entry.parsed.reset(SSL_SESSION_dup(session));
  parsed_ids_.push_back(IdOf(session));
}

void SessionCache::MakeRoom(int64_t now_s) {
  for (; !ids_.empty(); ids_.pop_front()) {
    const auto oldest = entries_.find(ids_.front());
    if (oldest == entries_.end()) continue;
    const bool full = sessions_max_ != 0 && ids_.size() >= sessions_max_;
    if (!full && now_s <= oldest->second.ends_s) return;
    entries_.erase(oldest);
  }
}

/// OpenSSL takes over the result, and checks by itself whether it has expired.
SSL_SESSION* SessionCache::Find(SSL* connection, const unsigned char* id, int id_bytes,
                                int* copies) {
  *copies = 0;
  SessionCache& self = Of(SSL_get_SSL_CTX(connection));
  const auto found =
      self.entries_.find({reinterpret_cast<const char*>(id), static_cast<size_t>(id_bytes)});
  if (found == self.entries_.end()) return nullptr;
  Entry& entry = found->second;
  // OpenSSL changes the session that it resumes, so each connection gets a copy.
  if (entry.parsed != nullptr) return SSL_SESSION_dup(entry.parsed.get());
  const auto* in = reinterpret_cast<const unsigned char*>(entry.encoded.data());
  SSL_SESSION* const session =
      d2i_SSL_SESSION(nullptr, &in, static_cast<long>(entry.encoded.size()));
  if (session != nullptr) self.KeepParsed(entry, session);
  return session;
}

/// Called when a connection of `session` has failed.
void SessionCache::Remove(SSL_CTX* settings, SSL_SESSION* session) {
  Of(settings).entries_.erase(IdOf(session));
}

}  // namespace cloakroom
