#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/undelivered.h"
#include "store/operations/sessions/unread.h"

namespace cloakroom {
namespace {

/// A new token belongs in its user's slot. Anonymous sessions keep their current slot, as do
/// sessions that PUT created outside their user's shard.
uint16_t SlotFor(const SessionSpace& space, std::string_view user, const SessionKey& token) {
  return user.empty() || !space.Owns(SlotOf(user)) ? token.slot() : SlotOf(user);
}

std::string Successor(const PresentedToken& token, const SessionNonce& nonce,
                      const RotateRequest& request) {
  if (!request.IsLogin()) return SuccessorToken(token.text, nonce);
  return LoginToken(request.login_key, token.text, nonce, request.user.value_or(""));
}

/// Returns the token issued by an earlier attempt at this rotation, if it never reached a client
/// and still resolves to the session.
std::optional<std::string> UndeliveredSuccessor(const SessionSpace& space,
                                                const PresentedToken& token,
                                                const RotateRequest& request, TimeMs now) {
  const FoundSession found = FindSession(space, token.key, now, token.ns);
  if (!HasUndeliveredToken(space, found, now)) [[likely]]
    return std::nullopt;
  const SessionKey before = found.view.rotated_key(found.view.rotated_count() - 1);
  std::string successor = Successor(token, space.Find(before, now).nonce, request);
  if (KeyOfToken(successor) != found.key) return std::nullopt;
  return successor;
}

/// Builds the reply to a retried rotation, with the token `successor` from the earlier attempt.
IssuedSession SameAnswer(std::string successor, const OpenedSession& opened) {
  const SessionView& view = opened.found.view;
  IssuedSession issued;
  issued.token = std::move(successor);
  issued.handle = view.handle();
  issued.version = view.version;
  issued.deadline = opened.deadline;
  issued.abs = view.abs();
  return issued;
}

/// Returns the token issued by an earlier attempt at this rotation, if the caller may see it again.
std::optional<std::string> EarlierSuccessor(const SessionSpace& space, const PresentedToken& token,
                                            const RotateRequest& request, TimeMs now) {
  if (!request.to) return UndeliveredSuccessor(space, token, request, now);
  const FoundSession found = FindSession(space, token.key, now, token.ns);
  if (found.entry == nullptr || !IsRepeated(found, request.to->key, request.user))
    return std::nullopt;
  return std::string(request.to->text);
}

/// Handles the rotation of an old token during its grace period, applying the requested changes.
Result<IssuedSession> RotateInGrace(const SessionSpace& space, const PresentedToken& token,
                                    OpenedSession opened, const SetSessionRequest& changes,
                                    TimeMs now, WriteBatch& batch) {
  DCHECK(opened.found.old_token && !opened.found.is_repeat);
  SessionView& view = opened.found.view;
  TRY(view.version, SetSession(space, token, changes, now, batch));
  const SessionPolicy& policy = space.PolicyOf(&space.NamespaceOf(view));
  const std::pair before(view.idle_ms, view.abs_ms);
  SetLifetimes(changes, policy, now, view);
  if (before != std::pair(view.idle_ms, view.abs_ms) || SlideIsDue(view, opened.seen, policy, now))
    opened.deadline = SlidDeadline(view, now);
  return SameAnswer(SuccessorToken(token.text, opened.found.nonce), opened);
}

/// Whether a rotation by an old token is answered with the successor that it already has.
bool KeepsSuccessor(const SessionSpace& space, const PresentedToken& token,
                    const FoundSession& found, const RotateRequest& request, TimeMs now) {
  if (!found.is_repeat) return found.old_token && !request.IsLogin();
  const SessionPolicy& policy = space.PolicyOf(&space.NamespaceOf(found.view));
  return HasJustRepeated(space, token.key, request.grace_ms.value_or(policy.grace_ms), now);
}

/// Checks that this shard can currently store the new token.
Result<void> CheckPlace(const SessionSpace& space, const RotateRequest& request,
                        std::string_view user, bool gets_user, TimeMs now) {
  if (!request.to && user.empty()) return {};
  const uint16_t slot = request.to ? request.to->key.slot() : SlotOf(user);
  if (space.Owns(slot) && !space.IsOpen(slot))
    return Fail(Code::kVerbatim, "TRYAGAIN The {}'s slot is migrating to another shard",
                request.to ? "id" : "user");
  if (!space.Owns(slot) && (gets_user || request.to))
    return Fail(Code::kVerbatim,
                "CROSSSLOT The {} to another shard, so this cannot be part of a transaction or "
                "script",
                request.to ? "id belongs" : "user's sessions belong");
  return request.to ? CheckUnused(space, request.to->key, now) : Result<void>();
}

/// Replaces the token of the session `found`, which may be rotated.
Result<IssuedSession> ReplaceToken(const SessionSpace& space, const PresentedToken& token,
                                   const FoundSession& found, const RotateRequest& request,
                                   TimeMs now, Random& random, WriteBatch& batch) {
  const bool is_login = request.IsLogin();
  const SessionView& view = found.view;
  const Namespace& ns = space.NamespaceOf(view);
  const SessionPolicy& policy = space.PolicyOf(&ns);
  const std::string_view user = request.user.value_or(view.user);
  const bool gets_user = user != view.user;
  DCHECK(!gets_user || view.anonymous());  // a session never passes from one user to another
  DCHECK(!found.is_repeat || !is_login);   // a token past its grace period cannot log in
  TRY_VOID(CheckPlace(space, request, user, gets_user, now));
  TRY(std::optional<SessionMergeOp> merge, MergeOf(space, found, request.changes));
  SessionRotateOp op;
  op.key = found.key;
  op.awaits_use = policy.repeat_rotation && !is_login;
  op.repeats = found.is_repeat;
  const uint16_t slot = op.awaits_use ? found.key.slot() : SlotFor(space, user, token.key);
  op.nonce = request.to ? SessionNonce::Chosen(request.to->key, EndsMs(is_login, policy))
                        : IssueNonce(slot, random);
  // Set `disarms` for a reported login, since timestamps cannot tell two logins in one millisecond
  // apart.
  op.disarms =
      RevokesOldTokens(space, view, request, now) || (is_login && space.writer().reports_logins());
  op.grace_until = is_login ? now : now + request.grace_ms.value_or(policy.grace_ms);
  if (op.repeats) MarkAsRepeat(op, now);
  op.tombstone_ms = policy.tombstone_ms;
  op.user = user;
  op.seen = now;
  TRY(op.auth_at,
      CheckAuthAt(space, &ns, user, request.auth_at, is_login ? now : view.auth_at, now));
  op.abs_start = is_login ? now : view.abs_start;
  op.idle_ms = gets_user ? policy.idle_ms : view.idle_ms;
  op.abs_ms = gets_user ? policy.abs_ms : view.abs_ms;
  SetLifetimes(request.changes, policy, now, op);
  op.version = view.version + (gets_user || merge ? 1 : 0);

  IssuedSession issued;
  if (gets_user || request.cap) {
    const SessionKey* const self = gets_user ? nullptr : &found.key;
    TRY(issued.evicted, EnforceLimit(space, &ns, user, request.cap, self, now, batch));
  }
  if (policy.quota.any()) [[unlikely]]
    TRY_VOID(
        FitQuota(space, {&ns, &found, &issued.evicted, merge ? &*merge : nullptr}, op, now, batch));
  issued.token = request.to ? std::string(request.to->text) : Successor(token, op.nonce, request);
  op.next = KeyOfToken(issued.token);
  DCHECK(op.next.slot() == op.nonce.slot());  // or IsOutgoing would take the session for parked
  DCHECK(!gets_user || request.to || op.next.slot() == SlotOf(user));
  space.PrefetchBucket(op.next);  // prefetch the bucket for the new token
  issued.handle = view.handle();
  issued.version = op.version;
  issued.abs = op.abs_start + op.abs_ms;
  issued.deadline = std::min(now + op.idle_ms, issued.abs);
  KeepUnread(view, op);
  Add(batch, op);
  if (merge) {
    merge->key = op.next;
    Add(batch, *merge);
  }
  return issued;
}

}  // namespace

bool IsRepeated(const SessionSpace::Found& found, const SessionKey& id,
                std::optional<std::string_view> user) {
  return found.key == id && found.nonce.Names(id) &&
         user.value_or(found.view.user) == found.view.user;
}

Result<void> CheckRotation(const SessionSpace::Found& found, const RotateRequest& request) {
  if (request.user && *request.user != found.view.user && !found.view.anonymous())
    return Fail(Code::kUserMismatch, "the session belongs to another user");
  // The session's current token cannot be derived, and replacing it would log out its holder.
  if (found.old_token && (found.nonce.chosen() || (request.to && !request.IsLogin())))
    return Fail(Code::kNoSession, "another ROTATE has replaced this token");
  return CheckVersion(found.view, request.changes.if_version);
}

bool RevokesOldTokens(const SessionSpace& space, const SessionView& session,
                      const RotateRequest& request, TimeMs now) {
  if (!space.used_store_features() || !request.IsLogin()) return false;
  for (size_t i = 0; i < session.rotated_count(); ++i)
    if (space.Find(session.rotated_key(i), now).nonce.ends_ms() != 0) return true;
  return false;
}

Result<void> CheckUnused(const SessionSpace& space, const SessionKey& id, TimeMs now) {
  if (space.Find(id, now).state == SessionSpace::TokenState::kUnknown) return {};
  return IdExists();
}

Result<IssuedSession> RotateSession(const SessionSpace& space, const PresentedToken& token,
                                    const RotateRequest& request, TimeMs now, Random& random,
                                    WriteBatch& batch) {
  if (std::optional<std::string> earlier = EarlierSuccessor(space, token, request, now)) {
    PresentedToken successor(*earlier);
    successor.is_from_client = false;
    TRY(const OpenedSession opened, OpenSession(space, successor, {.slide = true}, now, batch));
    return SameAnswer(*std::move(earlier), opened);
  }
  PresentedToken presented = token;
  presented.may_repeat = !request.IsLogin();
  TRY(const OpenedSession opened, OpenSession(space, presented, {.slide = false}, now, batch));
  const FoundSession& found = opened.found;
  const bool keeps_successor = KeepsSuccessor(space, token, found, request, now);
  if (found.is_repeat) [[unlikely]] {
    RotateRequest repeat = request;
    repeat.changes = {};
    if (!keeps_successor) return ReplaceToken(space, token, found, repeat, now, random, batch);
    TRY_VOID(CheckRotation(found, repeat));
    return SameAnswer(SuccessorToken(token.text, found.nonce), opened);
  }
  TRY_VOID(CheckRotation(found, request));
  if (keeps_successor) return RotateInGrace(space, token, opened, request.changes, now, batch);
  return ReplaceToken(space, token, found, request, now, random, batch);
}

}  // namespace cloakroom
