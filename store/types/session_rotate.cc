#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "store/base/hash.h"
#include "store/types/policy.h"
#include "store/types/quota.h"
#include "store/types/session.h"
#include "store/types/session_rules.h"
#include "store/types/token.h"
#include "store/types/undelivered.h"

namespace cloakroom {
namespace {

/// A token is in its user's slot. An anonymous session keeps the slot that it has. So does one that
/// PUT has made far from its user.
uint16_t SlotFor(const SessionSpace& space, std::string_view user, const SessionKey& token) {
  return user.empty() || !space.Owns(SlotOf(user)) ? token.slot() : SlotOf(user);
}

std::string Successor(const ShownToken& token, const SessionNonce& nonce,
                      const RotateRequest& request) {
  if (!request.IsLogin()) return SuccessorToken(token.text, nonce);
  return LoginToken(request.login_key, token.text, nonce, request.user.value_or(""));
}

/// The new token that an earlier call of this rotation has made, if it never reached a client and
/// still leads to the session. Otherwise no value.
std::optional<std::string> UndeliveredSuccessor(const SessionSpace& space, const ShownToken& token,
                                                const RotateRequest& request, TimeMs now) {
  const FoundSession found = FindSession(space, token.key, now, token.ns);
  if (!HasUndeliveredToken(space, found, now)) [[likely]]
    return std::nullopt;
  const SessionKey before = found.view.spent_key(found.view.spent_count() - 1);
  std::string successor = Successor(token, space.Find(before, now).nonce, request);
  if (KeyOfToken(successor) != found.key) return std::nullopt;
  return successor;
}

/// The reply to a repeated rotation: `successor`, which an earlier call has made.
MintedSession SameAnswer(std::string successor, const OpenedSession& opened) {
  const SessionView& view = opened.found.view;
  MintedSession minted;
  minted.token = std::move(successor);
  minted.handle = view.handle();
  minted.version = view.version;
  minted.deadline = opened.deadline;
  minted.abs = view.abs();
  return minted;
}

}  // namespace

Result<MintedSession> RotateSession(const SessionSpace& space, const ShownToken& token,
                                    const RotateRequest& request, TimeMs now, Random& random,
                                    WriteBatch& batch) {
  if (std::optional<std::string> undelivered = UndeliveredSuccessor(space, token, request, now)) {
    TRY(const OpenedSession opened, OpenSession(space, *undelivered, true, true, now, batch));
    return SameAnswer(*std::move(undelivered), opened);
  }
  const bool checked = request.IsLogin();
  TRY(OpenedSession opened, OpenSession(space, token, false, true, now, batch));
  const SessionView& view = opened.found.view;
  const Namespace& ns = space.NamespaceOf(view);
  const SessionPolicy& policy = space.PolicyOf(&ns);
  const std::string_view user = request.user.value_or(view.user);
  if (user != view.user && !view.anonymous())
    return Fail(Code::kUserMismatch, "the session belongs to another user");
  if (opened.found.old_token && !checked) {
    TRY(opened, OpenSession(space, token, true, true, now, batch));
    return SameAnswer(SuccessorToken(token.text, opened.found.nonce), opened);
  }

  const bool login = user != view.user;
  const bool is_held = !user.empty() && space.Owns(SlotOf(user)) && !space.IsOpen(SlotOf(user));
  if (is_held)
    return Fail(Code::kVerbatim, "TRYAGAIN The user's slot is on its way to another shard");
  if (login && !space.Owns(SlotOf(user)))
    return Fail(
        Code::kVerbatim,
        "CROSSSLOT The user's sessions belong to another shard, so this cannot be part of a "
        "transaction or script");
  SessionRotateOp op;
  op.key = opened.found.key;
  op.nonce = MintNonce(SlotFor(space, user, token.key), random);
  op.grace_until = checked ? now : now + request.grace_ms.value_or(policy.grace_ms);
  op.tombstone_ms = policy.tombstone_ms;
  op.user = user;
  op.seen = now;
  TRY(op.auth_at,
      CheckAuthAt(space, &ns, user, request.auth_at, checked ? now : view.auth_at, now));
  op.abs_start = checked ? now : view.abs_start;
  op.idle_ms = login ? policy.idle_ms : view.idle_ms;
  op.abs_ms = login ? policy.abs_ms : view.abs_ms;
  CutToPreset(policy, op.idle_ms, op.abs_ms);
  op.version = view.version + (login ? 1 : 0);

  MintedSession minted;
  if (login || request.cap) {
    const SessionKey* const self = login ? nullptr : &opened.found.key;
    TRY(minted.evicted, MakeRoom(space, &ns, user, request.cap, self, now, batch));
  }
  if (policy.quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {&ns, &opened.found, minted.evicted}, op, now, batch));
  minted.token = Successor(token, op.nonce, request);
  op.next = KeyOfToken(minted.token);
  space.PrefetchBucket(op.next);  // the op will add the session there
  minted.handle = view.handle();
  minted.version = op.version;
  minted.abs = op.abs_start + op.abs_ms;
  minted.deadline = std::min(now + op.idle_ms, minted.abs);
  Add(batch, op);
  return minted;
}

}  // namespace cloakroom
