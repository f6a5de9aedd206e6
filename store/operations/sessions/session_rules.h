#pragma once

#include <string_view>
#include <vector>

#include <algorithm>
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/session.h"
#include "store/table/access_clock.h"

namespace cloakroom {

/// Rules that several functions of session.h share.

/// The deadline of a session after a use at `now`.
[[nodiscard]] TimeMs SlidDeadline(const SessionView& session, TimeMs now);

/// The time until a use is recorded, if the last one was at `seen`. That holds also where the
/// absolute timeout keeps the deadline from moving: lists, limits and presets go by the last use.
[[nodiscard]] TimeMs UntilSlide(const SessionView& session, TimeMs seen,
                                const SessionPolicy& policy, TimeMs now);
/// Whether a use at `now` is recorded.
[[nodiscard]] inline bool SlideIsDue(const SessionView& session, TimeMs seen,
                                     const SessionPolicy& policy, TimeMs now) {
  return UntilSlide(session, seen, policy, now) <= 0;
}

/// Records a use for eviction and IsArrivalFinal, only in the entry's local access clock.
inline void RecordUseInMemory(const FoundSession& found, TimeMs now) {
  found.entry->set_clock(AccessClock::Idle(0, now));
}

/// The handle of the session that continues at `key` when the one with `handle` has ended.
[[nodiscard]] SessionHandle HandleAfterEnd(SessionKey key, const SessionHandle& handle);

/// An op that stores the live session of `found` unchanged. The caller then changes some parts.
[[nodiscard]] SessionPutOp UnchangedPut(const SessionSpace& space,
                                        const SessionSpace::Found& found);

/// Whether a session was last used, or its password last checked, longer ago than its preset
/// allows.
[[nodiscard]] bool IsOverPreset(const SessionSpace& space, const SessionView& session, TimeMs now);

/// Looks up a token without side effects. If `only_ns` is not empty, tokens of other namespaces
/// are reported as unknown.
[[nodiscard]] FoundSession FindSession(const SessionSpace& space, const SessionKey& token,
                                       TimeMs now, std::string_view only_ns = {});
/// Adds an op that stores a session's clamped timeouts. If the session has expired under them,
/// its deadline becomes `now`, even if it is remembered.
///   precondition  found.cut
void AddCut(const SessionSpace& space, const FoundSession& found, TimeMs now, WriteBatch& batch);

/// Whether the rotated `token` still gives access to its session: see IfRotated::kFollow.
[[nodiscard]] bool Follows(const SessionSpace& space, const PresentedToken& token,
                           const SessionSpace::Found& found, TimeMs now);

/// Looks up a token. If `may_write`, adds an op that ends the session when the policy revokes
/// on reuse of a rotated token, or when the session has expired under a preset. It also records
/// a first use: see repeated_rotation.h.
[[nodiscard]] FoundSession LookUp(const SessionSpace& space, const PresentedToken& token,
                                  bool may_write, TimeMs now, WriteBatch& batch);

/// Checks that `token`, which is in its grace period, may use its session. The session may be
/// in a different slot that is migrating, in which case the local entry may be only a copy.
[[nodiscard]] Result<void> CheckSlotIsOpen(const SessionSpace& space, const SessionKey& token,
                                           const SessionSpace::Found& found);

/// Counts the reuse of a rotated token, or defers it to the owner if the session is migrating.
///   returns  whether the caller must end the session
[[nodiscard]] bool RecordReuse(const SessionSpace& space, const SessionSpace::Found& found,
                               std::string_view only_ns);

/// How durable the end of a login must be before it is reported: kSafe, or kReplicas if `ack` names
/// a level below fsync.
[[nodiscard]] AckLevel LogoutLevel(const SessionPolicy& policy);

/// Adds the end of the live session `key` to `batch`. `by` is the account that revokes it.
void AddEnd(const SessionSpace& space, const Namespace& ns, const SessionKey& key,
            SessionEnd reason, TimeMs now, WriteBatch& batch, std::string_view by = {});

/// Whether ops distinguish reuse from revocation, and name the revoking account. Only the history
/// and a LoginEvent need these details.
[[nodiscard]] inline bool LogsEndDetails(const SessionSpace& space, const SessionPolicy& policy) {
  return policy.history_ms != 0 || space.writer().reports_logins();
}

/// The time of the last password check, in a form that a move between shards does not change.
[[nodiscard]] uint64_t AuthOffset(const SessionView& session);
/// A number in [1, 2^31) that only a password check, a resumption, kActingAsMeta or kReconnectMeta
/// changes. It is derived from time differences, so clock steps and moves between shards do not
/// affect it. All versions must agree on it for a session without those two.
[[nodiscard]] int64_t AuthMark(const SessionSpace& space, const SessionView& session);

/// Checks that `given`, if it has a value, is after the last REVOKEALL.
///   errors  kRevoked
[[nodiscard]] Result<void> CheckAfterRevokeAll(const SessionSpace& space, const Namespace* ns,
                                               std::optional<AuthTime> given, TimeMs now);
/// Validates and returns the login time: `given` clamped to `now`, or `otherwise` if not given.
///   errors  kRevoked  the login is not after the user's last REVOKE ... ALL, or the last REVOKEALL
[[nodiscard]] Result<TimeMs> CheckAuthAt(const SessionSpace& space, const Namespace* ns,
                                         std::string_view user, std::optional<AuthTime> given,
                                         TimeMs otherwise, TimeMs now);

/// Enforces the session limit for one more session of `user` by evicting the least recently
/// seen ones. `self`, if given, is an already counted session that is kept. Returns up to
/// kEvictedListedMax evicted handles, least recently seen first. The cost is bounded: if the
/// limit is above 256, one call evicts at most 256 sessions. Under kReject, it evicts only
/// TimedOutDevices, and only if that is enough.
///   errors  kSessionLimit
[[nodiscard]] Result<std::vector<SessionHandle>> EnforceLimit(
    const SessionSpace& space, const Namespace* ns, std::string_view user,
    std::optional<SessionCap> cap, const SessionKey* self, TimeMs now, WriteBatch& batch);

/// Checks that a session has the version `wanted`, if given. A logged-out session requires
/// `wanted`, and accepts any version since the logout.
///   errors  kVersionConflict
[[nodiscard]] Result<void> CheckVersion(const SessionView& session, std::optional<int64_t> wanted);

/// The op that applies the field and meta changes of `request` to a live session at the next
/// version, or nullopt if nothing changes.
///   errors  kTooBig
[[nodiscard]] Result<std::optional<SessionMergeOp>> MergeOf(const SessionSpace& space,
                                                            const SessionSpace::Found& found,
                                                            const SetSessionRequest& request);

/// Sets the timeouts of `request` in `op`, clamped to the preset. An absolute deadline in the
/// past becomes `now`, because nodes differ in how much expired data they have freed.
template <typename SessionOp>
void SetLifetimes(const SetSessionRequest& request, const SessionPolicy& policy, TimeMs now,
                  SessionOp& op) {
  op.idle_ms = request.idle_ms.value_or(op.idle_ms);
  op.abs_ms = request.abs_ms.value_or(op.abs_ms);
  CutToPreset(policy, op.user.empty(), op.idle_ms, op.abs_ms);
  op.abs_ms = std::max(op.abs_ms, now - op.abs_start);
}

/// Checks that the live session `found` may be rotated, within this shard or to another.
///   errors  kNoSession, kUserMismatch, kVersionConflict
[[nodiscard]] Result<void> CheckRotation(const SessionSpace::Found& found,
                                         const RotateRequest& request);
/// Whether the rotation to the chosen token `id` has already happened. `found` is the session
/// that the old token resolves to.
[[nodiscard]] bool IsRepeated(const SessionSpace::Found& found, const SessionKey& id,
                              std::optional<std::string_view> user);
/// How long after a rotation to a chosen token a DESTROY of the old token still ends the session.
[[nodiscard]] inline TimeMs EndsMs(bool is_login, const SessionPolicy& policy) {
  return is_login ? 0 : policy.tombstone_ms;
}
/// Whether a rotation must revoke the ability of earlier tokens to end the session.
[[nodiscard]] bool RevokesOldTokens(const SessionSpace& space, const SessionView& session,
                                    const RotateRequest& request, TimeMs now);
/// Checks that no session has or had the client-chosen token `id`.
///   errors  kVerbatim  EXISTS
[[nodiscard]] Result<void> CheckUnused(const SessionSpace& space, const SessionKey& id, TimeMs now);

[[nodiscard]] inline tl::unexpected<Error> NoSession() {
  return Fail(Code::kNoSession, "no such session");
}
[[nodiscard]] inline tl::unexpected<Error> IdExists() {
  return Fail(Code::kVerbatim, "EXISTS a session has this id, or had it a short while ago");
}
/// Checks that `bytes` are within max-bytes.
///   errors  kTooBig
[[nodiscard]] Result<void> CheckSize(uint64_t bytes, const SessionPolicy& policy);
/// Checks that `kept` bytes, and what the pairs `meta` and `fields` add, are within max-bytes. A
/// name that is given twice counts once.
///   errors  kTooBig
[[nodiscard]] Result<void> CheckPairs(uint64_t kept, StringSpan meta, StringSpan fields,
                                      const SessionPolicy& policy);

}  // namespace cloakroom
