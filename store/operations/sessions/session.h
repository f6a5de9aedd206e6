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

/// Operations on one session, identified by its token. Each reads the sessions as of `now` and
/// adds ops to `batch`.
///
/// A failed operation leaves the batch unchanged, with one exception: it may return kNoSession
/// and add an op that ends the session, which the caller must commit despite the error. This
/// happens if a rotated token is reused under `on-reuse revoke`, or if the session has timed
/// out under a preset that is newer than the session. After other errors, the batch may hold a
/// token's first use, which the caller can drop: see repeated_rotation.h.
///
/// An operation that creates or enlarges a session may also evict anonymous sessions, or fail,
/// because of the namespace's quota: see quota.h.

inline constexpr TimeMs kSpanMsMax = 10 * 365 * kDayMs;  // the longest IDLE and ABS
inline constexpr TimeMs kGraceMsMax = kDayMs;
inline constexpr uint32_t kCapMax = 1'000'000'000;
/// A login may end any number of sessions, but its reply lists at most this many.
inline constexpr size_t kEvictedListedMax = 1000;

/// The session limit of a user. A `max` of 0 means no limit.
struct SessionCap {
  uint32_t max = 0;
  OnLimit on_limit = OnLimit::kEvict;
  friend bool operator==(const SessionCap&, const SessionCap&) = default;
};

/// The time of a login. If the wall clock was set back since, it may be as early as `earliest`.
struct AuthTime {
  TimeMs at = 0;
  TimeMs earliest = 0;

  AuthTime(TimeMs time) : at(time), earliest(time) {}  // NOLINT
  AuthTime(TimeMs time, TimeMs its_earliest) : at(time), earliest(its_earliest) {}
  /// Converts a client's wall-clock time. If that clock was set back, a login before a REVOKE
  /// ALL must not appear to be after it. `earliest` therefore uses `largest_offset`, the largest
  /// wall clock offset of the last minute.
  [[nodiscard]] static AuthTime OfWall(TimeMs wall, TimeMs wall_offset, TimeMs largest_offset) {
    return {FromWall(wall, wall_offset), FromWall(wall, largest_offset)};
  }
  /// The time `age_ms` before `now`. A login that follows a revocation can fall into the same
  /// millisecond, so it counts as the later one.
  [[nodiscard]] static AuthTime OfAge(TimeMs age_ms, TimeMs now) {
    const TimeMs time = age_ms < now ? now - age_ms : 0;
    return {time, time + 1};
  }
};

/// The parameters for creating or replacing a session. Unset members come from the namespace's
/// policy, or keep the session's current value.
struct SessionRequest {
  std::string_view ns;
  std::string_view user;            // empty: anonymous
  std::optional<TimeMs> idle_ms;    // in [1, kSpanMsMax]
  std::optional<TimeMs> abs_ms;     // in [1, kSpanMsMax]
  std::optional<AuthTime> auth_at;  // when the password was checked
  std::optional<SessionCap> cap;
  std::optional<StringSpan> meta;    // name, value, name, value, ...
  std::optional<StringSpan> fields;  // name, value, name, value, ...
};

/// A session with a newly issued token, for the reply.
struct IssuedSession {
  std::string token;
  SessionHandle handle;
  uint32_t version = 0;
  TimeMs deadline = 0;
  TimeMs abs = 0;
  std::vector<SessionHandle> evicted;  // least recently seen first, at most kEvictedListedMax
};

/// Creates a session with a new token.
///   errors  kRevoked       auth_at is not after the user's last REVOKE ... ALL
///           kSessionLimit  the user is at the session limit, and `on_limit` is kReject
///           kTooBig        fields and meta exceed the policy's max-bytes
[[nodiscard]] Result<IssuedSession> CreateSession(const SessionSpace& space,
                                                  const SessionRequest& request, TimeMs now,
                                                  Random& random, WriteBatch& batch);

struct PutCondition {
  bool only_new = false;       // NX
  bool only_existing = false;  // XX
  std::optional<int64_t> version;
};
struct PutSessionResult {
  bool done = false;  // false: NX or XX prevented the write
  uint32_t version = 0;
  TimeMs deadline = 0;
};
/// Creates a session with an externally generated token, or replaces the given parts of it.
///   errors  those of CreateSession, and
///           kNoSession        the token's session ended recently, or has a newer token
///           kUserMismatch     the session belongs to another user or namespace; or strict-login
///                             forbids giving an anonymous session its user without a new token
///           kVersionConflict  the session does not have the wanted version
[[nodiscard]] Result<PutSessionResult> PutSession(const SessionSpace& space,
                                                  const PresentedToken& token,
                                                  const SessionRequest& request,
                                                  const PutCondition& condition, TimeMs now,
                                                  Random& random, WriteBatch& batch);

/// A token lookup with the namespace's preset applied. Timeouts that exceed the preset's limits
/// are clamped, and the session is reported as ended if it has expired under the clamped ones.
struct FoundSession : SessionSpace::Found {
  bool cut = false;  // the stored timeouts were clamped
  /// kEnded: the token has timed out, but the session is remembered. It can be resumed.
  bool is_dormant = false;
  /// kLive: the token is past its grace period, and is admitted only to repeat its rotation.
  bool is_repeat = false;
  bool is_ending = false;  // LookUp has added an op that ends the session

  /// Whether the session is in its user's list, and counts toward the session limit.
  [[nodiscard]] bool is_device() const {
    return state == SessionSpace::TokenState::kLive || is_dormant;
  }
};

/// A live session as it is after the command. `seen` and `deadline` include the slide.
struct OpenedSession {
  FoundSession found;
  TimeMs seen = 0;
  TimeMs deadline = 0;
  bool slid = false;  // the batch has a SessionSlideOp for this use
};
struct OpenMode {
  /// Record the use, if that moves the deadline by at least min(quantum-ms, 5 % of idle).
  bool slide = false;
  bool may_write = true;   // false: add nothing to the batch, not even a revocation for token reuse
  bool record_use = true;  // with `slide`, also update the access clock that eviction uses
  bool extend = true;      // false: with `slide`, update only that clock
};
/// Finds the live session of a token, and may record its use, which extends ("slides") its
/// deadline.
///   errors  kNoSession
[[nodiscard]] Result<OpenedSession> OpenSession(const SessionSpace& space,
                                                const PresentedToken& token, OpenMode mode,
                                                TimeMs now, WriteBatch& batch);
/// Lifts the early deadline of an unread session, for a read that does not extend it.
void RecordFirstRead(const SessionSpace& space, const FoundSession& found, TimeMs now,
                     WriteBatch& batch);

struct SetSessionRequest {
  std::optional<int64_t> if_version{};
  std::optional<int64_t> since{};  // `unchanged` must be unmodified since this version
  StringSpan unchanged{};
  StringSpan deleted{};
  StringSpan meta{};
  StringSpan fields{};
  std::optional<TimeMs> idle_ms{};  // in [1, kSpanMsMax]
  std::optional<TimeMs> abs_ms{};   // in [1, kSpanMsMax]; counts from the login
  bool logout = false;              // the session becomes anonymous
  std::optional<int64_t> seen{};    // the option SEEN, which the caller applies: see UpdateKeeper
};
/// Merges fields and meta into a session, and records its use. Returns the new version. After a
/// logout, this function, PutSession and RotateSession require a version that is not older than
/// the logout.
///   errors  kNoSession, kVersionConflict, kTooBig
[[nodiscard]] Result<uint32_t> SetSession(const SessionSpace& space, const PresentedToken& token,
                                          const SetSessionRequest& request, TimeMs now,
                                          WriteBatch& batch);

/// Adds to an integer field, which counts as 0 if absent. Records the use. Returns the sum.
///   errors  kNoSession, kTooBig, kInvalid (not an integer, overflow)
[[nodiscard]] Result<int64_t> IncrementSession(const SessionSpace& space,
                                               const PresentedToken& token, std::string_view field,
                                               int64_t increment, TimeMs now, WriteBatch& batch);

/// Records a session's use, sets its idle timeout if given, and returns the milliseconds left.
///   errors  kNoSession
[[nodiscard]] Result<TimeMs> TouchSession(const SessionSpace& space, const PresentedToken& token,
                                          std::optional<TimeMs> idle_ms, TimeMs now,
                                          WriteBatch& batch);

struct RotateRequest {
  std::optional<std::string_view> user;  // an anonymous session gets this user
  bool reauth = false;
  std::optional<AuthTime> auth_at;  // implies `reauth`
  std::optional<TimeMs> grace_ms;   // in [0, kGraceMsMax]; 0 after a login
  std::optional<SessionCap> cap;
  std::string_view login_key;          // this node's key for LoginToken
  std::optional<PresentedToken> to{};  // the new token, if the caller chooses it
  SetSessionRequest changes{};         // without `since` and `logout`

  /// Whether a password was checked for this rotation.
  [[nodiscard]] bool IsLogin() const { return user || reauth || auth_at; }
};
/// Gives the session a new token. Repeating the rotation with the old token returns the same
/// new token during the grace period, if the new token was never delivered (see
/// RecordUndeliveredRotation), or if the client chooses the same token again. See also
/// repeated_rotation.h.
///   errors  kNoSession, kUserMismatch, kRevoked, kSessionLimit, kVersionConflict, kTooBig
///           kVerbatim  EXISTS: the chosen token is known already
[[nodiscard]] Result<IssuedSession> RotateSession(const SessionSpace& space,
                                                  const PresentedToken& token,
                                                  const RotateRequest& request, TimeMs now,
                                                  Random& random, WriteBatch& batch);

/// Sessions by id. An id is arbitrary text that names one session per namespace (`id.ns`). The
/// session is stored as if the id were its token, so all other operations can reach it. If the id
/// is too short for that, or the token was in use, the session is stored under the id's ScopedKey.

/// Returns `id` with the key under which its session is stored.
[[nodiscard]] PresentedToken TokenOfId(const SessionSpace& space, PresentedToken id, TimeMs now);

struct SaveRequest {
  bool only_new = false;  // also rejects an id that has just ended
  bool only_existing = false;
  std::optional<SessionHandle> handle{};  // saves only if the handle matches
  bool replaces = false;                  // all other fields are deleted
  bool restarts = false;                  // the session ends, and a new one takes its id and fields
  std::optional<std::string_view> user{};  // empty: anonymous. nullopt: keep the user
  std::optional<AuthTime> auth_at{};       // counts only for a login
  std::optional<TimeMs> idle_ms{};         // in [1, kSpanMsMax]
  StringSpan deleted{};
  StringSpan meta{};
  StringSpan fields{};
  StringSpan order{};  // these fields come first, in this order
};
struct SavedSession {
  SessionHandle handle;
  std::string_view user{};
  bool is_login = false;
  bool has_ended = false;  // the id's previous session was ended
  SessionKey key{};        // of a login: where it is stored, which may be the id's scoped key
};
/// Creates the session of an id, even over a tombstone, or merges changes into it. It has an
/// absolute timeout only under a preset. Removing or changing its user ends it and continues
/// with a new handle. Repeating a request gives the same result.
///   returns  nullopt if a condition of the request does not hold
///   errors   those of CreateSession, and
///            kUserMismatch  strict-login forbids giving the session a user
[[nodiscard]] Result<std::optional<SavedSession>> SaveSession(const SessionSpace& space,
                                                              const PresentedToken& id,
                                                              const SaveRequest& request,
                                                              TimeMs now, Random& random,
                                                              WriteBatch& batch);

/// The key of the successor session that a DESTROY of the rotated `token` must end, if any.
/// This applies during the grace period, and after a recent rotation to a chosen token with no
/// login since. The key may belong to another shard, and may have been rotated there.
[[nodiscard]] std::optional<SessionKey> SuccessorSession(const SessionSpace& space,
                                                         const SessionKey& token, TimeMs now);

/// Ends the sessions of `tokens`. Returns how many were live.
[[nodiscard]] size_t DestroySessions(const SessionSpace& space,
                                     std::span<const PresentedToken> tokens, TimeMs now,
                                     WriteBatch& batch);

}  // namespace cloakroom
