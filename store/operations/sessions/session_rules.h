#pragma once

#include <string_view>
#include <vector>

#include <algorithm>
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/session.h"

namespace cloakroom {

/// Rules that several functions of session.h share.

/// The deadline of a session after a use at `now`.
[[nodiscard]] TimeMs SlidDeadline(const SessionView& session, TimeMs now);

/// For how many milliseconds at least no use moves the deadline far enough to be recorded.
[[nodiscard]] TimeMs UntilSlide(const SessionView& session, TimeMs deadline,
                                const SessionPolicy& policy, TimeMs now);
/// Whether a use at `now` is recorded.
[[nodiscard]] inline bool SlideIsDue(const SessionView& session, TimeMs deadline,
                                     const SessionPolicy& policy, TimeMs now) {
  return UntilSlide(session, deadline, policy, now) <= 0;
}

/// The handle of the session that continues at `key` when the one with `handle` has ended.
[[nodiscard]] SessionHandle HandleAfterEnd(SessionKey key, const SessionHandle& handle);

/// An op that stores the live session of `found` unchanged. The caller then changes some parts.
[[nodiscard]] SessionPutOp UnchangedPut(const SessionSpace& space,
                                        const SessionSpace::Found& found);

/// Finds what a token leads to, and counts nothing. With `only_ns`, the token of another
/// namespace's session is unknown. Empty: any namespace.
[[nodiscard]] FoundSession FindSession(const SessionSpace& space, const SessionKey& token,
                                       TimeMs now, std::string_view only_ns = {});
/// Records that a session's lifetimes were cut. A session that is over by them ends at `now`,
/// through its deadline.
///   precondition  found.cut
void AddCut(const SessionSpace& space, const FoundSession& found, TimeMs now, WriteBatch& batch);

/// Whether `token`, which has found its session as spent, still reaches it: see IfSpent::kFollow.
[[nodiscard]] bool Follows(const SessionSpace& space, const ShownToken& token,
                           const SessionSpace::Found& found, TimeMs now);

/// Finds what a token leads to. If a spent token counts as reuse and the policy says so, the end
/// of its session is added to `batch`. The end of a session that a preset has cut short is added
/// too. `may_write` false: nothing is added.
[[nodiscard]] FoundSession LookUp(const SessionSpace& space, const ShownToken& token,
                                  bool may_write, TimeMs now, WriteBatch& batch);

/// Checks that `token`, which is in its grace, may use its session. The two may be in different
/// slots, and what is here may be a copy of a session that is moving.
[[nodiscard]] Result<void> CheckSlotIsOpen(const SessionSpace& space, const SessionKey& token,
                                           const SessionSpace::Found& found);

/// Counts the use of a spent token, or leaves that to the owner of a session that is moving.
///   returns  whether the caller must end the session
[[nodiscard]] bool NoteReuse(const SessionSpace& space, const SessionSpace::Found& found,
                             std::string_view only_ns);

/// Whether a revocation waits for fsync. It does unless `ack` names a lower level.
[[nodiscard]] bool SyncsRevocations(const SessionPolicy& policy);

/// Adds the end of the live session `key` to `batch`. `by` is the account that revokes it.
void AddEnd(const SessionSpace& space, const Namespace& ns, const SessionKey& key,
            SessionEnd reason, TimeMs now, WriteBatch& batch, std::string_view by = {});

/// Whether ops tell a reuse from a revocation, and name the revoking account. Old builds cannot
/// read that, so it is logged only for the history and for LoginEvents.
[[nodiscard]] inline bool LogsEndDetails(const SessionSpace& space, const SessionPolicy& policy) {
  return policy.history_ms != 0 || space.writer().reports_logins();
}

/// A number in [1, 2^31) that only a password check changes. It is made of time differences, which
/// neither a step of the clock nor a move to another shard affects. All builds must agree on it.
[[nodiscard]] int64_t AuthMark(const SessionView& session);

/// Checks that `given`, if it has a value, is after the last REVOKEALL.
///   errors  kRevoked
[[nodiscard]] Result<void> CheckAfterRevokeAll(const SessionSpace& space, const Namespace* ns,
                                               std::optional<AuthTime> given, TimeMs now);
/// When the user has logged in: `given`, but at most `now`. Without `given` it is `otherwise`.
///   errors  kRevoked  the login is not after the user's last REVOKE ... ALL, or the last REVOKEALL
[[nodiscard]] Result<TimeMs> CheckAuthAt(const SessionSpace& space, const Namespace* ns,
                                         std::string_view user, std::optional<AuthTime> given,
                                         TimeMs otherwise, TimeMs now);

/// Makes room for one more session of `user`, by ending the least recently seen ones. `self`, if
/// not nullptr, is a session of the user that counts already and stays. Returns the handles of the
/// ended sessions, least recently seen first, at most kEvictedListedMax. A call costs little,
/// however many sessions end: if the cap is more than 256, at most 256 end at a time.
///   errors  kSessionLimit
[[nodiscard]] Result<std::vector<SessionHandle>> MakeRoom(
    const SessionSpace& space, const Namespace* ns, std::string_view user,
    std::optional<SessionCap> cap, const SessionKey* self, TimeMs now, WriteBatch& batch);

/// Checks that a session has the version `wanted`, if there is one. A session that was logged out
/// needs one, and any from that of the logout on will do.
///   errors  kVersionConflict
[[nodiscard]] Result<void> CheckVersion(const SessionView& session, std::optional<int64_t> wanted);

/// The op for what `request` changes in the fields and meta of a live session, with the next
/// version. No value: it changes nothing.
///   errors  kTooBig
[[nodiscard]] Result<std::optional<SessionMergeOp>> MergeOf(const SessionSpace& space,
                                                            const SessionSpace::Found& found,
                                                            const SetSessionRequest& request);

/// Gives `op` the lifetimes that `request` names, cut to the preset. An absolute end that has
/// passed becomes `now`, because nodes differ in how much of the past they have freed.
template <typename SessionOp>
void SetLifetimes(const SetSessionRequest& request, const SessionPolicy& policy, TimeMs now,
                  SessionOp& op) {
  op.idle_ms = request.idle_ms.value_or(op.idle_ms);
  op.abs_ms = request.abs_ms.value_or(op.abs_ms);
  CutToPreset(policy, op.idle_ms, op.abs_ms);
  op.abs_ms = std::max(op.abs_ms, now - op.abs_start);
}

/// Checks that the live session that a token has opened may be rotated, here or to another shard.
///   errors  kNoSession, kUserMismatch, kVersionConflict
[[nodiscard]] Result<void> CheckRotation(const SessionSpace::Found& found,
                                         const RotateRequest& request);
/// Whether a rotation to the chosen token `id` has been made already. `found` is what its old token
/// leads to, which is a session.
[[nodiscard]] bool IsRepeated(const SessionSpace::Found& found, const SessionKey& id,
                              std::optional<std::string_view> user);
/// For how long a DESTROY of a token ends the session after its rotation to a chosen one.
[[nodiscard]] inline TimeMs EndsMs(bool is_login, const SessionPolicy& policy) {
  return is_login ? 0 : policy.tombstone_ms;
}
/// Whether a rotation must keep the session's earlier tokens from ending it.
[[nodiscard]] bool Disarms(const SessionSpace& space, const SessionView& session,
                           const RotateRequest& request, TimeMs now);
/// Checks that no session has or had a token that a client has chosen.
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
[[nodiscard]] Result<void> CheckPairs(uint64_t kept, WordSpan meta, WordSpan fields,
                                      const SessionPolicy& policy);

}  // namespace cloakroom
