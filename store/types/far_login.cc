#include "store/types/far_login.h"

#include <algorithm>
#include <vector>

#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/types/logout_quota.h"
#include "store/types/policy.h"
#include "store/types/quota.h"
#include "store/types/session_rules.h"

namespace cloakroom {
namespace {

using Form = SessionPlaceOp::Form;

constexpr TimeMs kRefusedMs = 10 * kMinuteMs;  // messages between shards are never so late

/// The slot of the token that `nonce` leads to.
uint16_t SlotOfNonce(const SessionNonce& nonce) { return LoadInt<uint16_t>(nonce.bytes.data()); }

SessionKey InSlot(SessionKey key, uint16_t slot) {
  StoreInt(key.bytes.data(), slot);
  return key;
}

/// The token that the session has had before its present one.
std::optional<SessionKey> LastSpent(const SessionView& session) {
  const size_t count = session.spent_count();
  return count == 0 ? std::nullopt : std::optional(session.spent_key(count - 1));
}

}  // namespace

bool IsLeaving(const SessionSpace& space, const SessionSpace::Found& found, TimeMs now) {
  if (found.entry == nullptr) return false;
  const std::optional<SessionKey> last = LastSpent(found.view);
  return last && SlotOfNonce(space.Find(*last, now).nonce) != found.key.slot();
}

LeavingSession LeavingOf(const SessionSpace& space, const SessionSpace::Found& found, TimeMs now) {
  const SessionKey before = *LastSpent(found.view);
  return {.before = before,
          .parked = found.key,
          .next = InSlot(found.key, SlotOfNonce(space.Find(before, now).nonce))};
}

Result<LeavingSession> BeginLeaving(const SessionSpace& space, const ShownToken& token,
                                    const RotateRequest& request, TimeMs now, Random& random,
                                    std::string& new_token, WriteBatch& batch) {
  TRY(const OpenedSession opened, OpenSession(space, token, false, true, now, batch));
  const SessionView& view = opened.found.view;
  if (!view.anonymous()) return Fail(Code::kUserMismatch, "the session belongs to another user");
  if (const Namespace& ns = space.NamespaceOf(view); space.PolicyOf(&ns).quota.any()) {
    // The old tokens stay here. If the login is refused, the new one stays in the other shard.
    TRY_VOID(FitTombstones(space, ns, false, now, batch));
    ns.quota_notes.of_users.Add(1 + view.spent_count(), now + std::max(view.idle_ms, kRefusedMs),
                                now);
  }
  const std::string_view user = request.user.value_or("");
  SessionRotateOp op;
  op.key = opened.found.key;
  op.nonce = MintNonce(SlotOf(user), random);
  new_token = LoginToken(request.login_key, token.text, op.nonce, user);
  const SessionKey next = KeyOfToken(new_token);
  op.next = InSlot(next, op.key.slot());
  op.grace_until = now;
  op.tombstone_ms = space.PolicyOf(&space.NamespaceOf(view)).tombstone_ms;
  op.seen = view.seen;
  op.auth_at = view.auth_at;
  op.abs_start = view.abs_start;
  op.idle_ms = view.idle_ms;
  op.abs_ms = view.abs_ms;
  op.version = view.version;
  Add(batch, op);
  return LeavingSession{.before = op.key, .parked = op.next, .next = next};
}

bool DescribeLeaving(const SessionSpace& space, const LeavingSession& leaving, TimeMs now,
                     SessionSpace::Placed& out) {
  // Its old tokens stay here, so no slot goes along.
  const bool said = space.PlaceOf(leaving.parked, now, SlotSet(), out);
  if (!said || out.op.form != Form::kSession) return false;
  out.op.key = leaving.next;
  return true;
}

void EndLeaving(const SessionSpace& space, const LeavingSession& leaving, TimeMs now,
                WriteBatch& batch) {
  SessionSpace::Placed session;
  const bool said = space.PlaceOf(leaving.parked, now, ~SlotSet(), session);
  if (!said || session.op.form != Form::kSession) return;
  for (const PlacedToken& token : session.op.tokens) {
    SessionPlaceOp op;
    op.key = token.key;
    op.form = Form::kSpent;
    op.until = now + session.op.idle_ms;
    op.spent = token;
    op.spent.key = leaving.next;
    Add(batch, op);
  }
  Add(batch, SessionPlaceOp{.key = leaving.parked});
}

void UndoLeaving(const SessionSpace& space, const LeavingSession& leaving, TimeMs now,
                 WriteBatch& batch) {
  SessionSpace::Placed session;
  const bool said = space.PlaceOf(leaving.parked, now, ~SlotSet(), session);
  if (!said || session.op.form != Form::kSession) return;
  std::erase_if(session.parts.tokens,
                [&](const PlacedToken& token) { return token.key == leaving.before; });
  session.op.tokens = session.parts.tokens;
  session.op.key = leaving.before;
  Add(batch, SessionPlaceOp{.key = leaving.parked});
  Add(batch, session.op);
}

Result<MintedSession> AddArrived(const SessionSpace& space, SessionPlaceOp& described,
                                 const ArrivalRequest& request, TimeMs now, WriteBatch& batch) {
  MintedSession minted;
  minted.handle = described.handle;
  SessionSpace::Found found = space.Find(described.key, now);
  if (InjectBug(Bug::kInsertsSuccessorTwice) && found.entry != nullptr) found = {};
  if (found.state == SessionSpace::TokenState::kLive && !found.old_token) {
    minted.version = found.view.version;
    minted.deadline = found.view.deadline();
    minted.abs = found.view.abs();
    return minted;
  }
  if (found.state != SessionSpace::TokenState::kUnknown) return NoSession();
  const Namespace* const ns = space.FindNamespace(described.ns);
  const SessionPolicy& policy = space.PolicyOf(ns);
  TRY(described.auth_at, CheckAuthAt(space, ns, request.user, request.auth_at, now, now));
  TRY(minted.evicted, MakeRoom(space, ns, request.user, request.cap, nullptr, now, batch));
  described.user = request.user;
  if (policy.quota.any())
    TRY_VOID(FitQuota(space, {ns, nullptr, minted.evicted}, described, now, batch));
  described.seen = described.abs_start = now;
  described.idle_ms = policy.idle_ms;
  described.abs_ms = policy.abs_ms;
  CutToPreset(policy, described.idle_ms, described.abs_ms);
  described.by_put = false;
  ++described.version;
  minted.version = described.version;
  minted.abs = now + described.abs_ms;
  minted.deadline = std::min(now + described.idle_ms, minted.abs);
  Add(batch, described);
  return minted;
}

void RefuseArrival(const SessionSpace& space, const SessionKey& next, TimeMs now,
                   WriteBatch& batch) {
  const SessionSpace::Found found = space.Find(next, now);
  if (found.state == SessionSpace::TokenState::kLive && !found.old_token) {
    const TimeMs tombstone_ms = space.PolicyOf(&space.NamespaceOf(found.view)).tombstone_ms;
    Add(batch,
        SessionEndOp{next, SessionEnd::kDestroyed, now + std::max(tombstone_ms, kRefusedMs)});
  } else if (found.state == SessionSpace::TokenState::kUnknown) {
    Add(batch, SessionPlaceOp{.key = next, .form = Form::kEnded, .until = now + kRefusedMs});
  }
}

}  // namespace cloakroom
