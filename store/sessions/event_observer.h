#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// What can happen to a session, apart from its use.
enum class SessionChange : uint8_t {
  kCreated,
  kSet,
  kRotated,
  kDestroyed,
  kRevoked,
  kEvicted,
  kExpired,
};

/// A login, password check or end of a user's session, or the end of all sessions of a namespace.
struct LoginEvent {
  enum class Kind : uint8_t { kLogin, kReauth, kEnd, kEndAll };
  Kind kind = Kind::kLogin;
  std::string_view ns;
  std::string_view user{};  // empty for kEndAll
  SessionHandle handle{};
  std::string_view reason{};  // of an end
  std::string_view by{};      // the account that has revoked
  TimeMs at = 0;              // store time; 0: now
};

/// Is told of the key events that do not follow from a command alone: the ends of keys by expiry or
/// eviction, and all changes of sessions. Every role reports the same expiries, because each node
/// frees by itself what is dead by the log's time. The functions are called while the keyspace
/// changes. They may neither read it nor apply to it.
class EventObserver {
 public:
  virtual ~EventObserver() = default;
  /// Called once for each key that is past its deadline when it is freed, or when an op meets it.
  virtual void KeyExpired(uint32_t db, std::string_view key) = 0;
  /// Called when fields of a hash are freed that are past their deadlines.
  ///   key_ends  they were its last fields. KeyExpired is not called then
  virtual void FieldsExpired(uint32_t db, std::string_view key, bool key_ends) = 0;
  /// Called on a primary only.
  virtual void KeyEvicted(uint32_t db, std::string_view key) = 0;
  /// An end is reported when the session is freed. If one revocation has ended many sessions, they
  /// are reported over time.
  virtual void SessionChanged(std::string_view ns, const SessionHandle& handle,
                              SessionChange change) = 0;

  /// Whether LoginChanged is to be called.
  [[nodiscard]] virtual bool watches_logins() const { return false; }
  /// Called once for each event, in the shard that owns the session. No kEnd follows a kEndAll.
  virtual void LoginChanged(const LoginEvent& /*event*/) {}
};

}  // namespace cloakroom
