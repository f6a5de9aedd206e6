#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/link.h"
#include "store/base/result_type.h"
#include "store/base/time.h"

namespace cloakroom {
// The server has types of the same names. A program may link both.
inline namespace client_library {

using Seconds = std::chrono::seconds;
using NamedValues = std::vector<std::pair<std::string, std::string>>;

/// What happens when a user has reached the limit of sessions: the least recently seen session
/// ends, or the new one is refused.
enum class OnLimit : uint8_t { kEvict, kReject };

/// Options of a new session. The policy of the namespace applies to those that are not set. Use
/// designated initializers:
///   Create("shop", "ana", {.idle = Seconds{1800}, .fields = {{"cart", "3"}}})
struct CreateOptions {
  std::optional<Seconds> idle{};
  std::optional<Seconds> abs{};
  std::optional<TimeMs> auth_at{};
  std::optional<uint32_t> max{};
  OnLimit on_limit = OnLimit::kEvict;
  NamedValues meta{};
  NamedValues fields{};
};

struct GetOptions {
  // Only these fields; an empty list: neither meta nor fields.
  std::optional<std::vector<std::string>> fields{};
  bool touch = true;
  std::optional<uint64_t> if_newer{};  // get meta and fields only if the version is above this
  std::optional<Seconds> auth_age_max{};
  std::optional<std::string> ns{};
  // The request's device cookie, or "" if it has none. If the session is bound and the cookie is
  // not valid, the read fails with kVerbatim and a message that begins with WRONGDEVICE.
  std::optional<std::string> device{};
  bool report_only = false;           // with `device`: count and audit such a read, but admit it
  std::optional<std::string> from{};  // the client's IP address, which the session records
  bool grace = true;  // false: a token in its grace period fails with kVerbatim and REPLACED
};

struct SetOptions {
  std::optional<uint64_t> if_version{};  // fails if the session has changed since this version
  std::optional<uint64_t> since{};  // fails if one of `unchanged` has changed since this version
  std::vector<std::string> unchanged{};
  std::vector<std::string> remove{};
  NamedValues meta{};
  NamedValues fields{};
  std::optional<std::string> ns{};
  std::optional<Seconds> idle{};
  std::optional<Seconds> abs{};  // counts from the login
  bool logout = false;  // the token goes on as a visitor's, whose changes need `if_version`
};

struct RotateOptions {
  std::optional<std::string> user{};  // the visitor has logged in as this user
  bool reauthenticated = false;       // the user has given the password again
  std::optional<TimeMs> auth_at{};
  std::optional<std::chrono::milliseconds> grace{};
  std::optional<uint32_t> max{};
  OnLimit on_limit = OnLimit::kEvict;
  std::optional<std::string> ns{};
  std::optional<std::string> to{};  // the new token, if the caller makes it
  // As in SetOptions.
  std::optional<uint64_t> if_version{};
  std::optional<Seconds> idle{};
  std::optional<Seconds> abs{};
  std::vector<std::string> remove{};
  NamedValues meta{};
  NamedValues fields{};
};

/// A new token. The server keeps only its hash, so it cannot be asked for again.
struct MintedSession {
  std::string token;
  std::string handle;
  uint64_t version = 0;
  TimeMs deadline = 0;
  TimeMs abs = 0;
  std::vector<std::string> evicted;  // handles of the sessions that were ended by the limit
};

struct SessionView {
  std::string ns;
  std::string user;
  std::string handle;
  uint64_t version = 0;
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs auth_at = 0;
  TimeMs deadline = 0;
  TimeMs abs = 0;
  bool reauth = false;  // whether the authentication is older than auth_age_max
  NamedValues meta;
  NamedValues fields;
};

struct BriefSession {
  std::string user;  // empty: a visitor
  uint64_t version = 0;
  NamedValues fields;
};

/// An address that a read has passed as GetOptions::from.
struct RecentAddress {
  std::string address;
  TimeMs seen = 0;  // its last use
};

/// What the history of a namespace has of a session.
struct EndedSession {
  std::string ns;
  std::string user;
  std::string handle;
  std::string reason;  // logout, revoked, blocked, cap, reuse, idle or absolute
  std::string by;      // the account that has revoked it, or blocked its user
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs ended = 0;
  NamedValues meta;
  bool bound = false;                      // whether it was bound to a device
  std::vector<RecentAddress> addresses{};  // the newest first
  std::string name{};                      // as in ListedSession
};

struct ListedSession {
  std::string handle;
  TimeMs created = 0;
  TimeMs seen = 0;
  TimeMs auth_at = 0;
  TimeMs deadline = 0;
  TimeMs abs = 0;
  bool current = false;  // whether this is the session of the token `current`
  NamedValues meta;
  bool bound = false;                      // whether it is bound to a device
  std::vector<RecentAddress> addresses{};  // the newest first
  std::string name{};                      // such as "Chrome on macOS". Empty from a node of 0.7.0.
};

struct SessionPage {
  std::string cursor;  // "0" after the last page
  std::vector<ListedSession> sessions;
};

struct BlockOptions {
  std::optional<Seconds> duration{};  // without it, the block lasts until Unblock
  std::string reason{};               // at most 1024 bytes; a refused login does not show it
};

struct BlockedUser {
  std::string user;
  std::string reason;
  std::string by;  // the account that has set the block
  TimeMs since = 0;
  TimeMs until = 0;  // 0: until Unblock
};

struct BlockedUserPage {
  std::string cursor;  // "0" after the last page
  std::vector<BlockedUser> users;
};

/// Typed calls of the SESSION.* commands, over one connection. Each call is one round trip. All
/// calls have these errors, besides those of Link::Call:
///   kNoSession        the token is unknown, expired, ended or replaced
///   kVersionConflict  the message is the current version
///   kSessionLimit     the message is the limit
///   kTooBig           the message is the limit: max-bytes of the namespace's policy
///   kBlocked, kRevoked, kUserMismatch, kNoAuth, kNoMemory   as their names say
///   kVerbatim         any other error; the message is the server's error line
/// With a token, `ns` is the namespace of the application to which it was shown. A token of another
/// namespace is treated as unknown. nullopt: the namespace is not checked.
class SessionClient {
 public:
  explicit SessionClient(Link link) : link_(std::move(link)) {}
  [[nodiscard]] static Result<SessionClient> Connect(const Endpoint& endpoint);

  /// The connection, which the clients of row_client.h can share.
  [[nodiscard]] Link& link() { return link_; }

  /// Creates a session for `user`, who has logged in.
  [[nodiscard]] Result<MintedSession> Create(std::string_view ns, std::string_view user,
                                             const CreateOptions& options = {});
  /// Creates a session for a visitor who has not logged in. `options.max`
  /// and `options.auth_at` do not apply.
  [[nodiscard]] Result<MintedSession> CreateAnonymous(std::string_view ns,
                                                      const CreateOptions& options = {});
  /// Reads a session, and extends its deadline unless options.touch is false. nullopt if there is
  /// no such session.
  [[nodiscard]] Result<std::optional<SessionView>> Get(std::string_view token,
                                                       const GetOptions& options = {});
  /// As Get, with a shorter reply. `options.auth_age_max` must not be set.
  [[nodiscard]] Result<std::optional<BriefSession>> GetBrief(std::string_view token,
                                                             const GetOptions& options = {});
  /// Sets and removes fields of a session. Returns the new version.
  [[nodiscard]] Result<uint64_t> Set(std::string_view token, const SetOptions& options);
  /// Adds to an integer field. Returns its new value.
  [[nodiscard]] Result<int64_t> Increment(std::string_view token, std::string_view field,
                                          int64_t increment,
                                          std::optional<std::string_view> ns = std::nullopt);
  /// Extends the deadline of a session. Returns the remaining milliseconds.
  [[nodiscard]] Result<int64_t> Touch(std::string_view token,
                                      std::optional<Seconds> idle = std::nullopt,
                                      std::optional<std::string_view> ns = std::nullopt);
  /// Replaces the token of a session. If the server answers NOREPLICAS, the same call returns the
  /// new token for another minute.
  [[nodiscard]] Result<MintedSession> Rotate(std::string_view token,
                                             const RotateOptions& options = {});
  /// Logs out. Returns how many of the tokens had a session.
  [[nodiscard]] Result<int64_t> Destroy(std::span<const std::string> tokens,
                                        std::optional<std::string_view> ns = std::nullopt);
  /// Lists a user's sessions from `cursor` on, the most recently seen first. `current` is the token
  /// of the user who asks, or "".
  [[nodiscard]] Result<SessionPage> List(std::string_view ns, std::string_view user,
                                         std::string_view current = {},
                                         std::string_view cursor = "0", uint32_t count = 100);
  /// Ends all sessions of a user except that of the token `except`. Returns how many have ended.
  [[nodiscard]] Result<int64_t> RevokeAll(std::string_view ns, std::string_view user,
                                          std::string_view except = {});
  /// Ends the sessions with these handles. Precondition: there is at least one handle.
  [[nodiscard]] Result<int64_t> Revoke(std::string_view ns, std::string_view user,
                                       std::span<const std::string> handles);
  /// Why the session of a token has ended. nullopt: it has not, or the history does not have it.
  [[nodiscard]] Result<std::optional<EndedSession>> Why(
      std::string_view token, std::optional<std::string_view> ns = std::nullopt);
  /// The ended sessions of a user that the history has, the newest first.
  [[nodiscard]] Result<std::vector<EndedSession>> Ended(std::string_view ns, std::string_view user);

  /// Ends the sessions of a user, whose logins then fail with kBlocked. Returns how many have
  /// ended. Like Unblock, it needs an administrator's account, and is safe to repeat.
  [[nodiscard]] Result<int64_t> Block(std::string_view ns, std::string_view user,
                                      const BlockOptions& options = {});
  /// Lifts a block. Returns whether the user was blocked.
  [[nodiscard]] Result<bool> Unblock(std::string_view ns, std::string_view user);
  /// The block of a user. nullopt: the user is not blocked.
  [[nodiscard]] Result<std::optional<BlockedUser>> Blocked(std::string_view ns,
                                                           std::string_view user);
  /// Lists the blocked users from `cursor` on, in no particular order. A page may be empty.
  [[nodiscard]] Result<BlockedUserPage> ListBlocked(std::string_view ns,
                                                    std::string_view cursor = "0",
                                                    uint32_t count = 100);

 private:
  Link link_;
};

}  // namespace client_library
}  // namespace cloakroom
