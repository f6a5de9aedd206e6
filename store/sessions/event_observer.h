#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/op/session_key.h"

namespace cloakroom {

/// The kinds of session events. Merely using a session is not an event.
enum class SessionChange : uint8_t {
  kCreated,
  kSet,
  kRotated,
  kDestroyed,
  kRevoked,
  kEvicted,
  kExpired,
};

/// The meta name under which session stores keep the address of the browser.
inline constexpr std::string_view kAddressMeta = "ip";
/// The meta name for the user whom the session's own user impersonates. Empty means nobody.
inline constexpr std::string_view kActingAsMeta = "acting_as";
/// The meta name whose every new value makes the session's sockets reconnect. Lists omit it.
inline constexpr std::string_view kReconnectMeta = "_reconnect";
/// The meta name for a text by which operators know the session's user, such as an email.
inline constexpr std::string_view kUserLabelMeta = "user_label";

/// Whose command has caused an event. Both members are empty if that is not known.
struct Actor {
  std::string account;
  std::string client;  // the address of the connection
  friend bool operator==(const Actor&, const Actor&) = default;
};

/// A login, password check, impersonation, kReconnectMeta or end of a user's session, the end of
/// all sessions of a namespace, or an event that only the audit log has: the reuse of a rotated
/// token, or the use of a device.
struct LoginEvent {
  enum class Kind : uint8_t {
    kLogin,
    kReauth,
    kEnd,
    kEndAll,
    kImpersonation,
    kReconnect,
    kReuse,
    kBind,
    kNewAddress,
    kWrongDevice,
    kResume
  };
  Kind kind = Kind::kLogin;
  std::string_view ns{};
  std::string_view user{};  // empty for kEndAll
  SessionHandle handle{};
  std::string_view reason{};     // for kEnd, kEndAll, kImpersonation and kWrongDevice
  std::string_view by{};         // an encoded Revoker
  TimeMs at = 0;                 // store time; 0: now
  std::string_view address{};    // the session's kAddressMeta, unless has_own_address()
  std::string_view acting_as{};  // the session's kActingAsMeta, or the one that it has just left
  const Actor* actor = nullptr;

  /// Whether a command reports it, on the node that runs the command. Ops report the others.
  [[nodiscard]] bool is_local() const { return kind >= Kind::kReuse; }
  [[nodiscard]] bool has_own_address() const { return kind >= Kind::kNewAddress; }
};

/// Observes the events that cannot be derived from a command alone: key expiry, key eviction
/// and all session changes. Primaries and replicas report the same expiries, because each frees
/// expired data by the log's time. The functions are called while the keyspace changes, so they
/// must not read or modify it.
class EventObserver {
 public:
  virtual ~EventObserver() = default;
  /// Called once per expired key, when it is freed or an op encounters it.
  virtual void KeyExpired(uint32_t db, std::string_view key) = 0;
  /// Called when expired fields of a hash are freed.
  ///   key_ends  no field is left. KeyExpired is not called in that case
  virtual void FieldsExpired(uint32_t db, std::string_view key, bool key_ends) = 0;
  /// Called on a primary only.
  virtual void KeyEvicted(uint32_t db, std::string_view key) = 0;
  /// A session's end is reported when it is freed, so a bulk revocation is reported gradually.
  virtual void SessionChanged(std::string_view ns, const SessionHandle& handle,
                              SessionChange change) = 0;

  /// Whether LoginChanged should be called.
  [[nodiscard]] virtual bool watches_logins() const { return false; }
  /// Called once for each event, in the shard that owns the session. No kEnd follows a kEndAll.
  virtual void LoginChanged(const LoginEvent& /*event*/) {}
};

}  // namespace cloakroom
