#include "store/operations/sessions/remote_login.h"

#include <algorithm>
#include <set>
#include <vector>

#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/unread.h"

namespace cloakroom {
namespace {

using Form = SessionPlaceOp::Form;

constexpr TimeMs kRefusedMs = 10 * kMinuteMs;  // No message between shards is delayed this long.

SessionKey ReceiptOf(SessionKey ticket) {
  ticket.bytes.back() = static_cast<char>(~ticket.bytes.back());
  return ticket;
}

/// Returns the key of the session's previous token, if any.
std::optional<SessionKey> LastRotated(const SessionView& session) {
  const size_t count = session.rotated_count();
  return count == 0 ? std::nullopt : std::optional(session.rotated_key(count - 1));
}

/// Checks that a session from another shard may be stored under a token that the client chose.
Result<void> CheckChosen(const SessionSpace& space, const SessionPlaceOp& described,
                         const ArrivalRequest& request, TimeMs now) {
  TRY_VOID(CheckUnused(space, *request.to, now));
  const Namespace* const ns = space.FindNamespace(described.ns);
  if (ns != nullptr && space.users().FindHandle(*ns, described.user, described.handle, now))
    return Fail(Code::kVerbatim, "TRYAGAIN The id's slot has migrated to the shard of the session");
  return {};
}

/// Whether applying `changes` would modify the fields or metadata of `session`.
bool ChangesItems(const SetSessionRequest& changes, const SessionPlaceOp& session) {
  const std::set<std::string_view> deleted(changes.deleted.begin(), changes.deleted.end());
  return !changes.meta.empty() || !changes.fields.empty() ||
         std::ranges::any_of(session.fields, [&](const PlacedField& field) {
           return !field.deleted && deleted.contains(field.name);
         });
}

/// Evicts the `victims` that this shard serves, and appends them to `evicted`. Sessions already in
/// `evicted` count toward the number to evict.
void EndVictims(const SessionSpace& space, const Namespace& ns, std::string_view user,
                std::span<const SessionHandle> victims, TimeMs now,
                std::vector<SessionHandle>& evicted, WriteBatch& batch) {
  for (const SessionHandle& victim : victims) {
    if (evicted.size() >= victims.size()) return;
    const std::optional<SessionKey> key = space.users().FindHandle(ns, user, victim, now);
    if (!key || !space.IsOpen(key->slot()) || std::ranges::count(evicted, victim) > 0 ||
        !FindSession(space, *key, now).is_device())
      continue;
    batch.Require(LogoutLevel(space.PolicyOf(&ns)));
    AddEnd(space, ns, *key, SessionEnd::kEvicted, now, batch);
    evicted.push_back(victim);
  }
}

}  // namespace

bool IsOutgoing(const SessionSpace& space, const SessionSpace::Found& found, TimeMs now) {
  return found.entry != nullptr && space.IsOutgoing(found.view, now);
}

OutgoingSession OutgoingOf(const SessionSpace& space, const SessionSpace::Found& found,
                           TimeMs now) {
  DCHECK(IsOutgoing(space, found, now));
  const SessionKey before = *LastRotated(found.view);
  return {.before = before,
          .parked = found.key,
          .next = InSlot(found.key, space.Find(before, now).nonce.slot())};
}

Result<OutgoingSession> BeginOutgoing(const SessionSpace& space, const PresentedToken& token,
                                      const RotateRequest& request, TimeMs now, Random& random,
                                      std::string& new_token, WriteBatch& batch) {
  TRY(const OpenedSession opened, OpenSession(space, token, {.slide = false}, now, batch));
  const SessionView& view = opened.found.view;
  if (!view.anonymous() && !request.to)
    return Fail(Code::kUserMismatch, "the session belongs to another user");
  TRY_VOID(CheckRotation(opened.found, request));
  TRY_VOID(MergeOf(space, opened.found, request.changes));
  const Namespace& ns = space.NamespaceOf(view);
  const SessionPolicy& policy = space.PolicyOf(&ns);
  if (policy.quota.any()) {
    // The old tokens leave tombstones on this shard. If the login is refused, the new token leaves
    // one on the target shard.
    const bool stays_anonymous = view.anonymous() && !request.user;
    TRY_VOID(FitTombstones(space, ns, stays_anonymous, now, batch));
    ns.quota_state.TombstonesOf(stays_anonymous)
        .Add(1 + view.rotated_count(), now + std::max(view.idle_ms, kRefusedMs), now);
  }
  const std::string_view user = request.user.value_or("");
  SessionRotateOp op;
  op.key = opened.found.key;
  if (request.to) {
    op.nonce = SessionNonce::Chosen(request.to->key, EndsMs(request.IsLogin(), policy), true);
    new_token = request.to->text;
  } else {
    op.nonce = IssueNonce(SlotOf(user), random);
    new_token = LoginToken(request.login_key, token.text, op.nonce, user);
  }
  const SessionKey next = KeyOfToken(request.to ? IssueToken(op.nonce.slot(), random) : new_token);
  op.disarms = RevokesOldTokens(space, view, request, now);
  op.user = view.user;
  op.next = InSlot(next, op.key.slot());
  DCHECK(InSlot(op.next, op.nonce.slot()) == next);  // as OutgoingOf recovers it
  op.grace_until = now;
  op.tombstone_ms = policy.tombstone_ms;
  op.seen = view.seen;
  op.auth_at = view.auth_at;
  op.abs_start = view.abs_start;
  op.idle_ms = view.idle_ms;
  op.abs_ms = view.abs_ms;
  op.version = view.version;
  Add(batch, op);
  return OutgoingSession{.before = op.key, .parked = op.next, .next = next};
}

bool DescribeOutgoing(const SessionSpace& space, const OutgoingSession& outgoing, TimeMs now,
                      SessionSpace::Placed& out) {
  // Pass an empty slot set, because the session's old tokens stay on this shard.
  const bool said = space.PlaceOf(outgoing.parked, now, SlotSet(), out);
  if (!said || out.op.form != Form::kSession) return false;
  out.op.key = outgoing.next;
  return true;
}

void EndOutgoing(const SessionSpace& space, const OutgoingSession& outgoing, TimeMs now,
                 WriteBatch& batch) {
  SessionSpace::Placed session;
  const bool said = space.PlaceOf(outgoing.parked, now, ~SlotSet(), session);
  if (!said || session.op.form != Form::kSession) return;
  const SessionPolicy& policy = space.PolicyOf(space.FindNamespace(session.op.ns));
  // This shard never learns when the moved session ends. To detect the reuse of stolen tokens, it
  // assumes the longest possible lifetime.
  const TimeMs life_ms = policy.on_reuse == OnReuse::kRevoke
                             ? std::max(session.op.abs_ms, policy.abs_ms)
                             : session.op.idle_ms;
  for (const PlacedToken& token : session.op.tokens) {
    SessionPlaceOp op;
    op.key = token.key;
    op.form = Form::kRotated;
    op.until = now + std::max(life_ms + policy.tombstone_ms, token.nonce.ends_ms());
    op.rotated = token;
    op.rotated.key = outgoing.next;
    Add(batch, op);
  }
  Add(batch, SessionPlaceOp{.key = outgoing.parked});
}

void UndoOutgoing(const SessionSpace& space, const OutgoingSession& outgoing, TimeMs now,
                  WriteBatch& batch) {
  SessionSpace::Placed session;
  const bool said = space.PlaceOf(outgoing.parked, now, ~SlotSet(), session);
  if (!said || session.op.form != Form::kSession) return;
  std::erase_if(session.parts.tokens,
                [&](const PlacedToken& token) { return token.key == outgoing.before; });
  session.op.tokens = session.parts.tokens;
  session.op.key = outgoing.before;
  Add(batch, SessionPlaceOp{.key = outgoing.parked});
  Add(batch, session.op);
}

AckLevel CrossShardLevel(const SessionSpace& space, std::string_view ns, bool moves_user) {
  const bool syncs = moves_user || space.PolicyOf(space.FindNamespace(ns)).ack == PolicyAck::kDisk;
  return syncs ? AckLevel::kSafe : AckLevel::kReplicas;
}

Result<IssuedSession> AddArrived(const SessionSpace& space, const SessionPlaceOp& described,
                                 const ArrivalRequest& request, TimeMs now, WriteBatch& batch) {
  IssuedSession issued;
  issued.handle = described.handle;
  const SessionSpace::Found found = space.Find(described.key, now);
  if (found.entry != nullptr && !InjectBug(Bug::kInsertsSuccessorTwice)) {
    issued.version = found.view.version;
    issued.deadline = found.view.deadline();
    issued.abs = found.view.abs();
    return issued;
  }
  if (HasReceipt(space, described.key, now)) return NoSession();
  const Namespace* const ns = space.FindNamespace(described.ns);
  const SessionPolicy& policy = space.PolicyOf(ns);
  PlacedToken ticket{.key = described.key, .nonce = {}, .grace_until = 0, .rotated_at = now};
  SessionPlaceOp op = described;
  if (request.to) {
    TRY_VOID(CheckChosen(space, described, request, now));
    ticket.nonce = SessionNonce::Chosen(*request.to, EndsMs(request.is_login, policy));
    op.key = *request.to;
    op.tokens = {&ticket, 1};
  }
  const bool gets_user = op.user.empty() && !request.user.empty();
  if (gets_user) {
    op.user = request.user;
    op.idle_ms = policy.idle_ms;
    op.abs_ms = policy.abs_ms;
    op.logged_out = 0;
  }
  if (request.is_login) {
    TRY(op.auth_at, CheckAuthAt(space, ns, op.user, request.auth_at, now, now));
    op.abs_start = now;
  }
  if (gets_user || request.cap) {
    TRY(issued.evicted, EnforceLimit(space, ns, op.user, request.cap, nullptr, now, batch));
  }
  if (ns != nullptr) EndVictims(space, *ns, op.user, request.victims, now, issued.evicted, batch);
  const SetSessionRequest& changes = request.changes;
  const bool merges = ChangesItems(changes, op);
  if (gets_user || merges) ++op.version;
  const SessionMergeOp merge = {op.key, op.version, changes.deleted, changes.meta, changes.fields};
  if (policy.quota.any())
    TRY_VOID(
        FitQuota(space, {ns, nullptr, &issued.evicted, merges ? &merge : nullptr}, op, now, batch));
  // Check the tombstone last, so that a retry after a lost reply gets the original error.
  if (found.state == SessionSpace::TokenState::kEnded)
    return Fail(Code::kVerbatim, "TRYAGAIN The other shard has not accepted the session");
  op.seen = now;
  SetLifetimes(changes, policy, now, op);
  op.by_put = request.to.has_value();
  issued.version = op.version;
  issued.abs = op.abs_start + op.abs_ms;
  issued.deadline = std::min(now + op.idle_ms, issued.abs);
  KeepUnread(described, op);
  Add(batch, op);
  if (merges) Add(batch, merge);
  if (request.to) {
    // The source shard could revive a user's session for as long as it keeps its parked copy.
    const TimeMs remembered_ms =
        described.created + SessionDevice::RememberedUntil(described.device()) - now;
    const TimeMs parked_ms =
        described.user.empty() ? 0 : std::max(described.idle_ms, remembered_ms);
    Add(batch, SessionPlaceOp{.key = ReceiptOf(described.key),
                              .form = Form::kEnded,
                              .until = now + parked_ms + kRefusedMs});
  }
  return issued;
}

bool HasReceipt(const SessionSpace& space, const SessionKey& ticket, TimeMs now) {
  return space.Find(ReceiptOf(ticket), now).state == SessionSpace::TokenState::kEnded;
}

bool IsArrivalFinal(const SessionSpace& space, const SessionKey& ticket, TimeMs served_since,
                    TimeMs now) {
  const SessionSpace::Found found = space.Find(ticket, now);
  return HasReceipt(space, ticket, now) &&
         (found.entry == nullptr || !found.nonce.Names(found.key) || found.view.logged_out != 0 ||
          std::max(served_since + 1, SessionTable::LastUse(*found.entry, found.view, now)) >
              space.RotatedTokenAt(ticket, now)->rotated_at);
}

void RefuseArrival(const SessionSpace& space, const SessionKey& next, TimeMs now,
                   WriteBatch& batch) {
  const SessionSpace::Found found = space.Find(next, now);
  if (found.entry != nullptr && found.nonce.chosen()) {
    // Reject only this move's ticket from now on, so that the client can retry its chosen token.
    Add(batch, SessionPlaceOp{.key = found.key, .until = now + kRefusedMs});
    Add(batch, SessionPlaceOp{.key = ReceiptOf(next)});
  } else if (found.state == SessionSpace::TokenState::kLive && !found.old_token) {
    const TimeMs tombstone_ms = space.PolicyOf(&space.NamespaceOf(found.view)).tombstone_ms;
    Add(batch,
        SessionEndOp{next, SessionEnd::kDestroyed, now + std::max(tombstone_ms, kRefusedMs)});
  } else if (found.state == SessionSpace::TokenState::kUnknown) {
    Add(batch, SessionPlaceOp{.key = next, .form = Form::kEnded, .until = now + kRefusedMs});
  }
}

}  // namespace cloakroom
