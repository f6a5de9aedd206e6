#include <algorithm>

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

using TokenState = SessionSpace::TokenState;

uint64_t ItemBytes(const SessionView& session, const FieldNames& names, bool meta, bool fields) {
  uint64_t bytes = 0;
  const auto add = [&bytes](const SessionItem& item) { bytes += item.Bytes(); };
  if (meta) ForEachStoredMeta(session, names, add);
  if (fields) ForEachStoredField(session, names, add);
  return bytes;
}

/// Builds a new session from the request and policy. The caller sets the key, handle and version.
Result<SessionPutOp> Draft(const SessionSpace& space, const Namespace* ns,
                           const SessionRequest& request, TimeMs now) {
  const SessionPolicy& policy = space.PolicyOf(ns);
  const bool anonymous = request.user.empty();
  SessionPutOp op;
  op.ns = request.ns;
  op.user = request.user;
  op.created = op.seen = op.abs_start = now;
  // An anonymous session has never had a password check.
  TRY(op.auth_at,
      CheckAuthAt(space, ns, request.user, request.auth_at, anonymous ? TimeMs{0} : now, now));
  op.idle_ms = request.idle_ms.value_or(anonymous ? policy.anon_idle_ms : policy.idle_ms);
  op.abs_ms = request.abs_ms.value_or(anonymous ? policy.anon_abs_ms : policy.abs_ms);
  CutToPreset(policy, op.user.empty(), op.idle_ms, op.abs_ms);
  op.version = 1;
  op.has_meta = op.has_fields = true;
  op.meta = request.meta.value_or(StringSpan());
  op.fields = request.fields.value_or(StringSpan());
  TRY_VOID(CheckPairs(0, op.meta, op.fields, policy));
  return op;
}

TimeMs DeadlineOfPut(const SessionPutOp& op) {
  return std::min(op.seen + op.idle_ms, op.abs_start + op.abs_ms);
}

/// Builds the op with which SESSION.PUT replaces a live session. Assigning a user to an anonymous
/// session is a login, which restarts its timeouts with the values for authenticated sessions.
Result<SessionPutOp> Replacement(const SessionSpace& space, const SessionSpace::Found& found,
                                 const SessionRequest& request, TimeMs now) {
  DCHECK(found.state == TokenState::kLive);
  const SessionView& old = found.view;
  const Namespace& ns = space.NamespaceOf(old);
  const SessionPolicy& policy = space.PolicyOf(&ns);
  const bool login = old.anonymous() && !request.user.empty();
  if (!login && old.user != request.user)
    return Fail(Code::kUserMismatch, "the session belongs to another user");
  if (login && old.logged_out != 0)
    return Fail(Code::kUserMismatch, "the session was logged out: log in with SESSION.ROTATE");
  if (login && policy.strict_login)
    return Fail(Code::kUserMismatch, "strict-login: log the user in with SESSION.ROTATE");

  SessionPutOp op = UnchangedPut(space, found);
  op.user = request.user;
  op.seen = now;
  TRY(op.auth_at,
      CheckAuthAt(space, &ns, request.user, request.auth_at, login ? now : old.auth_at, now));
  // Refuse a login with a replaced token, because an attacker who planted it may know the new one.
  if (found.old_token && (login || op.auth_at > old.auth_at))
    return Fail(Code::kUserMismatch,
                "this token was replaced: log in with the new one, or with SESSION.ROTATE");
  op.idle_ms = request.idle_ms.value_or(login ? policy.idle_ms : old.idle_ms);
  if (login) {
    op.abs_start = now;
    op.abs_ms = request.abs_ms.value_or(policy.abs_ms);
  } else if (request.abs_ms && now + *request.abs_ms < old.abs()) {
    op.abs_ms = now + *request.abs_ms - old.abs_start;
  }
  CutToPreset(policy, op.user.empty(), op.idle_ms, op.abs_ms);
  DCHECK(login || op.abs_start + op.abs_ms <= old.abs());  // only a login extends the lifetime
  op.has_meta = request.meta.has_value();
  op.has_fields = request.fields.has_value();
  op.meta = request.meta.value_or(StringSpan());
  op.fields = request.fields.value_or(StringSpan());
  op.version = old.version + (login || op.has_meta || op.has_fields ? 1 : 0);
  if (op.has_meta || op.has_fields)
    TRY_VOID(CheckPairs(ItemBytes(old, *ns.names, !op.has_meta, !op.has_fields), op.meta, op.fields,
                        policy));
  return op;
}

}  // namespace

Result<IssuedSession> CreateSession(const SessionSpace& space, const SessionRequest& request,
                                    TimeMs now, Random& random, WriteBatch& batch) {
  const Namespace* const ns = space.FindNamespace(request.ns);
  TRY(SessionPutOp op, Draft(space, ns, request, now));
  IssuedSession issued;
  TRY(issued.evicted, EnforceLimit(space, ns, request.user, request.cap, nullptr, now, batch));
  uint16_t slot = 0;
  if (request.user.empty()) {
    random.Fill(&slot, sizeof slot);
    const std::optional<uint16_t> open = space.OpenSlot(slot % kSlotCount, random);
    if (!open) return Fail(Code::kVerbatim, "TRYAGAIN All slots of this shard are migrating");
    slot = *open;
  } else {
    slot = SlotOf(request.user);
  }
  if (space.PolicyOf(ns).quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {ns, nullptr, &issued.evicted}, op, now, batch));
  issued.token = IssueToken(slot, random);
  op.key = KeyOfToken(issued.token);
  DCHECK(request.user.empty() || op.key.slot() == SlotOf(request.user));
  space.PrefetchBucket(op.key);  // prefetch the bucket for the new session
  op.handle = issued.handle = DerivedHandle(op.key);
  issued.version = op.version;
  issued.deadline = DeadlineOfPut(op);
  issued.abs = op.abs_start + op.abs_ms;
  LimitUnread(space.PolicyOf(ns), op);
  Add(batch, op);
  return issued;
}

Result<PutSessionResult> PutSession(const SessionSpace& space, const PresentedToken& token,
                                    const SessionRequest& request, const PutCondition& condition,
                                    TimeMs now, Random& random, WriteBatch& batch) {
  FoundSession found = FindSession(space, token.key, now);
  // Only a session's own namespace may learn that it has ended or was rotated, and act on that.
  if ((found.state != TokenState::kLive || IsFirstUse(found)) && found.entry != nullptr &&
      space.NamespaceOf(found.view).name == request.ns)
    found = LookUp(space, PresentedToken(token.text, token.key), true, now, batch);
  if (found.reused_elsewhere) space.RecordRemoteReuse(*found.elsewhere, request.ns);
  if (found.state == TokenState::kEnded || found.state == TokenState::kRotated) return NoSession();
  const bool exists = found.state == TokenState::kLive;
  if (exists ? condition.only_new : condition.only_existing) return PutSessionResult{};
  if (exists && space.NamespaceOf(found.view).name != request.ns)
    return Fail(Code::kUserMismatch, "the session belongs to another namespace");
  if (found.old_token) TRY_VOID(CheckSlotIsOpen(space, token.key, found));
  if (exists) TRY_VOID(CheckVersion(found.view, condition.version));
  if (!exists && condition.version.value_or(0) != 0) return NoSession();

  const Namespace* const ns = space.FindNamespace(request.ns);
  TRY(SessionPutOp op,
      exists ? Replacement(space, found, request, now) : Draft(space, ns, request, now));
  std::vector<SessionHandle> evicted;
  if (!exists || found.view.user != request.user) {
    TRY(evicted, EnforceLimit(space, ns, request.user, request.cap, nullptr, now, batch));
  }
  if (space.PolicyOf(ns).quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {ns, exists ? &found : nullptr, &evicted}, op, now, batch));
  if (!exists) {
    op.key = token.key;
    // The handle is random and not derived from the key. If the token can be guessed, so can the
    // key, and a derived handle would confirm the guess.
    op.handle = IssueHandle(random);
    op.by_put = true;
  } else if (found.view.user != op.user || op.auth_at > found.view.auth_at) {
    ForgetUndeliveredRotation(space, found, now, batch);
  }
  const TimeMs deadline = DeadlineOfPut(op);
  if (exists && found.view.unread()) RecordUseInMemory(found, now);
  if (exists)
    KeepUnread(found.view, op);
  else
    LimitUnread(space.PolicyOf(ns), token.text, op);
  Add(batch, op);
  return PutSessionResult{true, op.version, deadline};
}

}  // namespace cloakroom
