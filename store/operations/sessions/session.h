#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/random.h"
#include "store/op/session_op.h"
#include "store/op/write_batch.h"
#include "store/operations/sessions/token.h"
#include "store/sessions/session_space.h"

namespace cloakroom {

/// Functions that work on one session by its token. Each reads the sessions as they are at `now`
/// and adds ops to `batch`.
///
/// A function that fails leaves the batch as it was, with one exception: it may return kNoSession
/// and add the end of the session to the batch. Then the caller must commit the batch together with
/// the refusal. This happens if a spent token was shown and the policy says `on-reuse revoke`. It
/// also happens if a preset that is newer than the session has ended it.
///
/// A function that makes a session or makes it larger may also end anonymous sessions, or fail, for
/// the quota of the namespace: see quota.h.

inline constexpr TimeMs kSpanMsMax = 10 * 365 * kDayMs;  // the longest IDLE and ABS
inline constexpr TimeMs kGraceMsMax = kDayMs;
inline constexpr uint32_t kCapMax = 1'000'000'000;
/// A login may end any number of sessions, but its reply names only so many.
inline constexpr size_t kEvictedListedMax = 1000;

/// How many live sessions a user may have. A `max` of 0 means no limit.
struct SessionCap {
  uint32_t max = 0;
  OnLimit on_limit = OnLimit::kEvict;
  friend bool operator==(const SessionCap&, const SessionCap&) = default;
};

/// When a user has logged in. If the clock that says so was set back since, the login may have been
/// as early as `earliest`.
struct AuthTime {
  TimeMs at = 0;
  TimeMs earliest = 0;

  AuthTime(TimeMs time) : at(time), earliest(time) {}  // NOLINT
  AuthTime(TimeMs time, TimeMs its_earliest) : at(time), earliest(its_earliest) {}
  /// The time that a client names by the wall clock. If that clock was set back, a login before a
  /// REVOKE ALL must not seem to be later. So the time is also converted with `largest_ahead`, the
  /// largest offset of the last minute.
  [[nodiscard]] static AuthTime OfWall(TimeMs wall, TimeMs ahead, TimeMs largest_ahead) {
    return {FromWall(wall, ahead), FromWall(wall, largest_ahead)};
  }
};

/// What a command says about the session that it creates or replaces. Parts without a value come
/// from the namespace's policy, or stay as they are in the session.
struct SessionRequest {
  std::string_view ns;
  std::string_view user;            // empty: anonymous
  std::optional<TimeMs> idle_ms;    // in [1, kSpanMsMax]
  std::optional<TimeMs> abs_ms;     // in [1, kSpanMsMax]
  std::optional<AuthTime> auth_at;  // when the password was checked
  std::optional<SessionCap> cap;
  std::optional<WordSpan> meta;    // name, value, name, value, ...
  std::optional<WordSpan> fields;  // name, value, name, value, ...
};

/// A session whose token the reply returns.
struct MintedSession {
  std::string token;
  SessionHandle handle;
  uint32_t version = 0;
  TimeMs deadline = 0;
  TimeMs abs = 0;
  std::vector<SessionHandle> evicted;  // least recently seen first, at most kEvictedListedMax
};

/// Creates a session with a new token.
///   errors  kRevoked       auth_at is not after the user's last REVOKE ... ALL
///           kSessionLimit  the user has as many sessions as the cap allows, and the cap says
///                          reject
///           kTooBig        fields and meta exceed the policy's max-bytes
[[nodiscard]] Result<MintedSession> CreateSession(const SessionSpace& space,
                                                  const SessionRequest& request, TimeMs now,
                                                  Random& random, WriteBatch& batch);

struct PutCondition {
  bool only_new = false;       // NX
  bool only_existing = false;  // XX
  std::optional<int64_t> version;
};
struct PutSessionResult {
  bool done = false;  // false: NX or XX has prevented it
  uint32_t version = 0;
  TimeMs deadline = 0;
};
/// Creates the session of a token that was made elsewhere, or replaces the given parts of it.
///   errors  those of CreateSession, and
///           kNoSession        the token's session ended a short while ago, or has a newer token
///           kUserMismatch     the session belongs to another user or namespace; or strict-login
///                             forbids giving an anonymous session its user without a new token
///           kVersionConflict  the session does not have the wanted version
[[nodiscard]] Result<PutSessionResult> PutSession(const SessionSpace& space,
                                                  const ShownToken& token,
                                                  const SessionRequest& request,
                                                  const PutCondition& condition, TimeMs now,
                                                  Random& random, WriteBatch& batch);

/// What a token leads to by the rules of its namespace. A session may have longer lifetimes than
/// the policy's preset allows. It is then found with the allowed ones, and as ended if it is over
/// by them.
struct FoundSession : SessionSpace::Found {
  bool cut = false;  // the session is stored with longer lifetimes
};

/// A live session as it is after the command. `seen` and `deadline` include the slide.
struct OpenedSession {
  FoundSession found;
  TimeMs seen = 0;
  TimeMs deadline = 0;
};
/// Finds the live session of a token, and may record its use ("slide").
///   slide      record the use, if that moves the deadline by at least min(quantum-ms, 5 % of idle)
///   may_write  false: add nothing to `batch`, not even the end of a session whose token is reused
///   note_use   false: eviction does not learn of the use; it does so only with `slide`
///   errors     kNoSession
[[nodiscard]] Result<OpenedSession> OpenSession(const SessionSpace& space, const ShownToken& token,
                                                bool slide, bool may_write, TimeMs now,
                                                WriteBatch& batch, bool note_use = true);

struct SetSessionRequest {
  std::optional<int64_t> if_version{};
  std::optional<int64_t> since{};  // the version since which `unchanged` must be so
  WordSpan unchanged{};
  WordSpan deleted{};
  WordSpan meta{};
  WordSpan fields{};
  std::optional<TimeMs> idle_ms{};  // in [1, kSpanMsMax]
  std::optional<TimeMs> abs_ms{};   // in [1, kSpanMsMax]; counts from the login
  bool logout = false;              // the session goes on as a visitor's
};
/// Merges fields and meta into a session, and records its use. Returns the new version. After a
/// logout, a change must name a version that is not older than the logout. So must PutSession and
/// RotateSession.
///   errors  kNoSession, kVersionConflict, kTooBig
[[nodiscard]] Result<uint32_t> SetSession(const SessionSpace& space, const ShownToken& token,
                                          const SetSessionRequest& request, TimeMs now,
                                          WriteBatch& batch);

/// Adds to an integer field, which counts as 0 if absent. Records the use. Returns the sum.
///   errors  kNoSession, kTooBig, kInvalid (not an integer, overflow)
[[nodiscard]] Result<int64_t> IncrementSession(const SessionSpace& space, const ShownToken& token,
                                               std::string_view field, int64_t increment,
                                               TimeMs now, WriteBatch& batch);

/// Records the use of a session. Gives it another idle time if `idle_ms` has a value. Returns how
/// many milliseconds are left.
///   errors  kNoSession
[[nodiscard]] Result<TimeMs> TouchSession(const SessionSpace& space, const ShownToken& token,
                                          std::optional<TimeMs> idle_ms, TimeMs now,
                                          WriteBatch& batch);

struct RotateRequest {
  std::optional<std::string_view> user;  // an anonymous session gets this user
  bool reauth = false;
  std::optional<AuthTime> auth_at;  // implies `reauth`
  std::optional<TimeMs> grace_ms;   // in [0, kGraceMsMax]; 0 after a login
  std::optional<SessionCap> cap;
  std::string_view login_key;      // this node's key for LoginToken
  std::optional<ShownToken> to{};  // the new token, if the caller chooses it
  SetSessionRequest changes{};     // without `since` and `logout`

  /// Whether a password was checked for this rotation.
  [[nodiscard]] bool IsLogin() const { return user || reauth || auth_at; }
};
/// Gives the session a new token. A client that repeats the rotation with its old token within the
/// grace gets the same new token again. So does a client that has never received the new token (see
/// NoteUndeliveredRotation), and one that has chosen the token and names the same one again.
///   errors  kNoSession, kUserMismatch, kRevoked, kSessionLimit, kVersionConflict, kTooBig
///           kVerbatim  EXISTS: the chosen token is known already
[[nodiscard]] Result<MintedSession> RotateSession(const SessionSpace& space,
                                                  const ShownToken& token,
                                                  const RotateRequest& request, TimeMs now,
                                                  Random& random, WriteBatch& batch);

/// Sessions by id. An id is any text, and names one session in each namespace, which is `id.ns`.
/// The session is stored as if the id were its token, so all other functions reach it. If the id is
/// too short for that, or the token was in use, the session is stored under the id's ScopedKey.

/// The token with the key of the id's session.
[[nodiscard]] ShownToken TokenOfId(const SessionSpace& space, ShownToken id, TimeMs now);

struct SaveRequest {
  bool only_new = false;  // also not under an id that has just ended
  bool only_existing = false;
  std::optional<SessionHandle> handle{};  // only into this session
  bool replaces = false;                  // all other fields are deleted
  bool restarts = false;                  // the session ends, and a new one takes its id and fields
  std::optional<std::string_view> user{};  // empty: nobody. No value: the user stays
  std::optional<AuthTime> auth_at{};       // counts only for a login
  std::optional<TimeMs> idle_ms{};         // in [1, kSpanMsMax]
  WordSpan deleted{};
  WordSpan meta{};
  WordSpan fields{};
  WordSpan order{};  // these fields come first, in this order
};
struct SavedSession {
  SessionHandle handle;
  std::string_view user{};
  bool is_login = false;
  bool has_ended = false;  // the previous session of the id has
};
/// Creates the session of an id, even over a tombstone, or merges changes into it. Only a preset
/// gives it an absolute timeout. To remove or change its user ends it, and a session with a new
/// handle continues. Repeating a request gives the same result.
///   returns  no value if a condition of the request does not hold
///   errors   those of CreateSession, and
///            kUserMismatch  strict-login forbids giving the session a user
[[nodiscard]] Result<std::optional<SavedSession>> SaveSession(const SessionSpace& space,
                                                              const ShownToken& id,
                                                              const SaveRequest& request,
                                                              TimeMs now, Random& random,
                                                              WriteBatch& batch);

/// Where a DESTROY of `token` is to end a session, if a rotation to a chosen token has replaced it
/// a short while ago, and no login has followed, or if it is in its grace. The key may be in
/// another shard, and spent there.
[[nodiscard]] std::optional<SessionKey> HeirOf(const SessionSpace& space, const SessionKey& token,
                                               TimeMs now);

/// Ends the sessions of `tokens`. Returns how many were live.
[[nodiscard]] size_t DestroySessions(const SessionSpace& space, std::span<const ShownToken> tokens,
                                     TimeMs now, WriteBatch& batch);

}  // namespace cloakroom
