#include "store/operations/sessions/session_rules.h"

#include <algorithm>
#include <set>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/timed_out.h"
#include "store/operations/sessions/undelivered.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {

TimeMs SlidDeadline(const SessionView& session, TimeMs now) {
  return std::min(now + session.idle_ms, session.abs());
}

TimeMs UntilSlide(const SessionView& session, TimeMs seen, const SessionPolicy& policy,
                  TimeMs now) {
  // A session extension is deferred by at most 5% of the idle timeout.
  constexpr TimeMs kQuantumPartOfIdle = 20;
  const TimeMs quantum = std::min(policy.quantum_ms, session.idle_ms / kQuantumPartOfIdle);
  const TimeMs until = std::max(quantum, TimeMs{1}) - (now - seen);
  // The first use after a session's first minute spares it from eviction, so it is always logged.
  return session.unused() ? std::min(until, session.first_minute_end() - now) : until;
}

SessionHandle HandleAfterEnd(SessionKey key, const SessionHandle& handle) {
  std::ranges::copy(handle.bytes, key.bytes.end() - SessionHandle::kBytes);
  return DerivedHandle(key);
}

uint64_t AuthOffset(const SessionView& session) {
  // Migration cannot shift an AUTHAT near 0 exactly, so all very early values are treated as equal.
  return static_cast<uint64_t>(std::max<TimeMs>(session.auth_at - session.created + kSpanMsMax, 0));
}

int64_t AuthMark(const SessionSpace& space, const SessionView& session) {
  constexpr uint64_t kPrime = (uint64_t{1} << 31) - 1;
  constexpr uint64_t kFactor = 1'583'458'089;
  const auto start_ms = static_cast<uint64_t>(session.abs_start - session.created);
  uint64_t sum = start_ms % kPrime * kFactor + AuthOffset(session);
  for (const std::string_view name : {kActingAsMeta, kReconnectMeta}) {
    const auto value = FindMeta(session, *space.NamespaceOf(session).names, name);
    if (value && !value->empty()) sum += 1 + HashBytes(*value, 0) % (kPrime - 1);
  }
  return static_cast<int64_t>(1 + sum % kPrime);
}

SessionPutOp UnchangedPut(const SessionSpace& space, const SessionSpace::Found& found) {
  DCHECK(found.entry != nullptr);
  const SessionView& session = found.view;
  SessionPutOp op;
  op.key = found.key;
  op.ns = space.NamespaceOf(session).name;
  op.user = session.user;
  op.handle = session.handle();
  op.created = session.created;
  op.seen = session.seen;
  op.auth_at = session.auth_at;
  op.abs_start = session.abs_start;
  op.idle_ms = session.idle_ms;
  op.abs_ms = session.abs_ms;
  op.version = session.version;
  op.by_put = (session.flags & SessionView::kByPut) != 0;
  return op;
}

bool IsOverPreset(const SessionSpace& space, const SessionView& session, TimeMs now) {
  TimeMs idle_ms = now - session.last_seen() + 1;
  TimeMs abs_ms = now - std::max(session.auth_at, session.created) + 1;
  return CutToPreset(space.PolicyOf(&space.NamespaceOf(session)), session.anonymous(), idle_ms,
                     abs_ms);
}

FoundSession FindSession(const SessionSpace& space, const SessionKey& token, TimeMs now,
                         std::string_view only_ns) {
  FoundSession found{space.Find(token, now)};
  if (found.entry != nullptr && !only_ns.empty() && space.NamespaceOf(found.view).name != only_ns)
    found = {};
  if (found.entry == nullptr) return found;
  if (found.view.deadline() <= now) [[unlikely]] {
    found.state = SessionSpace::TokenState::kEnded;
    found.cut = IsOverPreset(space, found.view, now);
    found.is_dormant = !found.cut;
    return found;
  }
  SessionView& view = found.view;
  const TimeMs idle_until = view.seen + view.idle_ms;
  found.cut = CutToPreset(space.PolicyOf(&space.NamespaceOf(view)), view.anonymous(), view.idle_ms,
                          view.abs_ms);
  if (!found.cut) return found;
  if (view.unread()) view.seen = std::min(view.created, idle_until - view.idle_ms);
  if (view.deadline() <= now) found.state = SessionSpace::TokenState::kEnded;
  return found;
}

void AddCut(const SessionSpace& space, const FoundSession& found, TimeMs now, WriteBatch& batch) {
  DCHECK(found.cut && !found.is_dormant);
  SessionPutOp op = UnchangedPut(space, found);
  if (found.state != SessionSpace::TokenState::kEnded) return Add(batch, op);
  // Its client is told that the session has ended, so a failover and a laxer preset must not revive
  // it.
  batch.Require(AckLevel::kReplicas);
  // End the session now, not retroactively, because nodes free expired sessions at different times.
  // The timeout that ends it gives the history its reason.
  const SessionView stored = space.View(*found.entry);
  const bool was_idle = !stored.anonymous() && found.view.deadline() < found.view.abs();
  op.idle_ms = was_idle ? now - op.seen : stored.idle_ms;
  op.abs_ms = was_idle ? stored.abs_ms : now - op.abs_start;
  Add(batch, op);
  if (SessionDevice device = space.DeviceOf(found.view); device.remembered) {
    device.remembered->until = std::max<TimeMs>(now - op.created, 1);
    Add(batch, DeviceChange(found.key, op.version, device).op());
  }
}

Result<void> CheckSlotIsOpen(const SessionSpace& space, const SessionKey& token,
                             const SessionSpace::Found& found) {
  DCHECK(found.old_token);
  const uint16_t slot = found.key.slot();
  if (slot == token.slot() || space.IsOpen(slot)) return {};
  if (!space.Owns(slot)) return NoSession();
  return Fail(Code::kVerbatim, "TRYAGAIN The session is migrating to another shard");
}

bool RecordReuse(const SessionSpace& space, const SessionSpace::Found& found,
                 std::string_view only_ns) {
  DCHECK(found.entry != nullptr);
  if (!space.IsOpen(found.key.slot())) {
    space.RecordRemoteReuse(found.key, only_ns);
    return false;
  }
  const Namespace& ns = space.NamespaceOf(found.view);
  space.CountReuse(found.view);
  return space.PolicyOf(&ns).on_reuse == OnReuse::kRevoke;
}

bool Follows(const SessionSpace& space, const PresentedToken& token,
             const SessionSpace::Found& found, TimeMs now) {
  DCHECK(found.state == SessionSpace::TokenState::kRotated);
  const SessionView& session = found.view;
  if (token.if_rotated != IfRotated::kFollow || session.anonymous() ||
      IsOutgoing(space, found, now))
    return false;
  // A rotation without a grace period may have granted rights that older tokens must not get.
  for (size_t i = session.rotated_count(); i-- > 0;) {
    const std::optional<RotatedToken> rotated = space.RotatedTokenAt(session.rotated_key(i), now);
    if (!rotated || rotated->grace_until <= rotated->rotated_at) return false;
    if (session.rotated_key(i) == token.key)
      return rotated->rotated_at >= session.login_changed_at();
  }
  return false;
}

FoundSession LookUp(const SessionSpace& space, const PresentedToken& token, bool may_write,
                    TimeMs now, WriteBatch& batch) {
  FoundSession found = FindSession(space, token.key, now, token.ns);
  if (found.state == SessionSpace::TokenState::kLive) [[likely]] {
    if (IsFirstUse(found) && token.is_from_client && may_write) [[unlikely]]
      AddFirstUse(space, found, batch);
    return found;
  }
  if (found.state == SessionSpace::TokenState::kEnded && found.cut && may_write) {
    AddCut(space, found, now, batch);
    found.is_ending = true;
  }
  if (found.state == SessionSpace::TokenState::kRotated && Follows(space, token, found, now)) {
    found.state = SessionSpace::TokenState::kLive;
    found.old_token = true;
  }
  if (token.if_rotated != IfRotated::kReuse) return found;
  if (MayRepeat(space, token.key, found)) {
    if (!token.may_repeat) return found;
    found.state = SessionSpace::TokenState::kLive;
    found.old_token = found.is_repeat = true;
  }
  if (found.reused_elsewhere && may_write) space.RecordRemoteReuse(*found.elsewhere, token.ns);
  if (found.state != SessionSpace::TokenState::kRotated || HasUndeliveredToken(space, found, now) ||
      IsOutgoing(space, found, now))
    return found;
  const Namespace& ns = space.NamespaceOf(found.view);
  if (!may_write) {
    space.CountReuse(found.view);
  } else if (RecordReuse(space, found, token.ns)) {
    AddEnd(space, ns, found.key, SessionEnd::kReused, now, batch);
    found.is_ending = true;
  } else {
    TraceReuse(space, found, now, batch);
  }
  return found;
}

AckLevel LogoutLevel(const SessionPolicy& policy) {
  const bool syncs = policy.ack != PolicyAck::kMemory && policy.ack != PolicyAck::kOs;
  return syncs && !InjectBug(Bug::kRevokesWithoutSync) ? AckLevel::kSafe : AckLevel::kReplicas;
}

void AddEnd(const SessionSpace& space, const Namespace& ns, const SessionKey& key,
            SessionEnd reason, TimeMs now, WriteBatch& batch, std::string_view by) {
  const SessionPolicy& policy = space.PolicyOf(&ns);
  const bool has_details = LogsEndDetails(space, policy);
  if (reason == SessionEnd::kReused) batch.Require(LogoutLevel(policy));
  if (reason == SessionEnd::kReused && !has_details) reason = SessionEnd::kRevoked;
  Add(batch, SessionEndOp{key, reason, now + policy.tombstone_ms, has_details ? by : ""});
}

Result<void> CheckAfterRevokeAll(const SessionSpace& space, const Namespace* ns,
                                 std::optional<AuthTime> given, TimeMs now) {
  if (!given || ns == nullptr) return {};
  const TimeMs revoked = space.users().RevokedAt(*ns, kEveryUser, now);
  if (revoked == 0 || given->earliest > revoked) return {};
  return Fail(Code::kRevoked, "AUTHAT is {} ms before the last REVOKEALL, not after it",
              revoked - given->earliest);
}

Result<TimeMs> CheckAuthAt(const SessionSpace& space, const Namespace* ns, std::string_view user,
                           std::optional<AuthTime> given, TimeMs otherwise, TimeMs now) {
  if (!given) return otherwise;
  if (ns != nullptr && !user.empty()) {
    // A slot-wide revocation may have been meant for another user, so it rejects only new logins.
    const TimeMs revoked = otherwise == now || given->at > otherwise
                               ? LastRevocation(space, *ns, user, now)
                               : space.users().RevokedAt(*ns, user, now);
    if (revoked != 0 && given->earliest <= revoked)
      return Fail(Code::kRevoked, "AUTHAT is {} ms before the user's last REVOKE ALL, not after it",
                  revoked - given->earliest);
    TRY_VOID(CheckAfterRevokeAll(space, ns, given, now));
  }
  return std::min(given->at, now);
}

namespace {

// Thresholds for evicting sessions over the per-user limit. Up to kEndedEachMax sessions get one op
// each. Beyond that, a single op ends them all if at most kKeptMax remain. Otherwise they are
// evicted kEndedAtOnceMax at a time.
constexpr size_t kEndedEachMax = 32;
constexpr size_t kKeptMax = 256;
constexpr size_t kEndedAtOnceMax = 256;

/// Evicts a user's `over` least recently used sessions with a single op, keeping `self` and `max -
/// 1` others. Ignores the sessions in `cut`, which have already ended. The op selects sessions by
/// last use, so it could also end `self` if several were used in this millisecond. In that case,
/// evicts nothing and returns nullopt.
std::optional<std::vector<SessionHandle>> Trim(const SessionSpace& space, const Namespace& ns,
                                               std::string_view user, size_t max, size_t over,
                                               const SessionKey* self,
                                               const std::set<SessionKey>& cut, TimeMs now,
                                               WriteBatch& batch) {
  std::vector<SessionHandle> evicted;
  for (const UserSession& oldest :
       space.users().Oldest(ns, user, now, self, std::min(over, kEvictedListedMax) + cut.size())) {
    if (cut.count(oldest.key) == 0 && evicted.size() < std::min(over, kEvictedListedMax))
      evicted.push_back(oldest.handle);
  }
  std::vector<UserSessions::LiveSession> newest =
      space.users().Newest(ns, user, now, nullptr, max + 1 + cut.size());
  std::erase_if(newest, [&](const UserSession& session) { return cut.count(session.key) > 0; });
  if (self != nullptr)
    std::erase_if(newest, [&](const UserSession& session) { return session.key == *self; });
  DCHECK(max > 0 && newest.size() >= max);
  const UserSession& last = newest[max - 1];
  if (self != nullptr) {
    const SessionView session = space.Find(*self, now).view;
    if (SeenSerial(now, session.serial) < last.order()) return std::nullopt;
    Add(batch, SessionSlideOp{*self, now, session.idle_ms});
  }
  Add(batch, SessionTrimUserOp{ns.name, user, last.seen, last.serial,
                               now + space.PolicyOf(&ns).tombstone_ms});
  return evicted;
}

/// Ends a user's sessions that have expired under the shorter timeouts of a new preset. They would
/// otherwise count as live until their next use. Checks only the least recently used sessions.
std::set<SessionKey> EndOverByPreset(const SessionSpace& space, const Namespace& ns,
                                     std::string_view user, TimeMs now, WriteBatch& batch) {
  std::set<SessionKey> ended;
  if (space.PolicyOf(&ns).preset == PolicyPreset::kNone) return ended;
  for (const UserSession& oldest : space.users().Oldest(ns, user, now, nullptr, kEndedAtOnceMax)) {
    const FoundSession found = FindSession(space, oldest.key, now);
    if (!found.cut || found.state != SessionSpace::TokenState::kEnded) continue;
    AddCut(space, found, now, batch);
    ended.insert(oldest.key);
  }
  return ended;
}

}  // namespace

Result<std::vector<SessionHandle>> EnforceLimit(const SessionSpace& space, const Namespace* ns,
                                                std::string_view user,
                                                std::optional<SessionCap> cap,
                                                const SessionKey* self, TimeMs now,
                                                WriteBatch& batch) {
  std::vector<SessionHandle> evicted;
  const SessionPolicy& policy = space.PolicyOf(ns);
  if (!cap) cap = SessionCap{policy.max, policy.on_limit};
  if (ns == nullptr || user.empty() || cap->max == 0) return evicted;
  size_t live = space.users().Count(*ns, user, now);
  if (self == nullptr) ++live;
  if (live <= cap->max) return evicted;
  const std::set<SessionKey> cut = EndOverByPreset(space, *ns, user, now, batch);
  live -= cut.size();
  if (live <= cap->max) return evicted;
  const size_t over = live - cap->max;
  const bool rejects = cap->on_limit == OnLimit::kReject;
  std::vector<UserSessions::LiveSession> victims;
  if (rejects) {
    victims = TimedOutDevices(space, *ns, user, over, self, now);
    if (victims.size() < over) return Fail(Code::kSessionLimit, "{}", cap->max);
  }
  if (!InjectBug(Bug::kEvictionIsAsynchronous)) batch.Require(LogoutLevel(policy));
  if (!rejects) {
    if (over > kEndedEachMax && cap->max <= kKeptMax)
      if (auto trimmed = Trim(space, *ns, user, cap->max, over, self, cut, now, batch))
        return *std::move(trimmed);
    victims =
        space.users().Oldest(*ns, user, now, self, std::min(over + cut.size(), kEndedAtOnceMax));
  }
  for (const UserSession& oldest : victims) {
    // Skip sessions in a slot that is being handed over, because the change would not reach the new
    // owner. The cross-shard limit check after the login evicts them instead.
    if (cut.count(oldest.key) > 0 || !space.IsOpen(oldest.key.slot())) continue;
    AddEnd(space, *ns, oldest.key, SessionEnd::kEvicted, now, batch);
    if (evicted.size() < kEvictedListedMax) evicted.push_back(oldest.handle);
  }
  return evicted;
}

Result<void> CheckVersion(const SessionView& session, std::optional<int64_t> wanted) {
  const bool fits = session.logged_out == 0
                        ? !wanted || *wanted == session.version
                        : wanted && *wanted >= session.logged_out && *wanted <= session.version;
  if (fits) [[likely]]
    return {};
  return Fail(Code::kVersionConflict, "{}", session.version);
}

Result<void> CheckSize(uint64_t bytes, const SessionPolicy& policy) {
  if (bytes <= policy.max_bytes) return {};
  return Fail(Code::kTooBig,
              "{} bytes is the limit: session fields and meta too large ({} bytes). Store less, or "
              "raise max-bytes with SESSION.POLICY",
              policy.max_bytes, bytes);
}

Result<void> CheckPairs(uint64_t kept, StringSpan meta, StringSpan fields,
                        const SessionPolicy& policy) {
  uint64_t at_most = kept;
  for (const std::string_view text : meta) at_most += text.size();
  for (const std::string_view text : fields) at_most += text.size();
  if (at_most <= policy.max_bytes) [[likely]]
    return {};
  for (const StringSpan strings : {meta, fields}) {
    SessionItems items;
    for (size_t i = 0; i < strings.size(); i += 2) items.Set(strings[i], strings[i + 1]);
    kept += items.Bytes();
  }
  return CheckSize(kept, policy);
}

}  // namespace cloakroom
