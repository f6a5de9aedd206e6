#include "store/operations/sessions/quota.h"

#include <algorithm>
#include <string>
#include <vector>

#include <type_traits>
#include "store/base/check.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/timed_out.h"
#include "store/sessions/value/rotated_token.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

// After a quota is lowered, a command evicts this many anonymous sessions, or more if it needs to.
constexpr uint64_t kAnonymousAtOnceMax = 256;

/// A required number of sessions and bytes. Zero or a negative value means that none are required.
struct Amount {
  int64_t sessions = 0;
  int64_t bytes = 0;

  [[nodiscard]] bool any() const { return sessions > 0 || bytes > 0; }
  void TakeOff(uint64_t session_bytes) {
    --sessions;
    bytes -= static_cast<int64_t>(session_bytes);
  }
};

/// Returns how far the current usage plus `need` exceeds the quota. A limit is ignored if the usage
/// that it covers does not grow.
Amount Excess(const SessionQuota& quota, uint64_t sessions, uint64_t bytes, const Amount& need) {
  const auto over = [](uint64_t limit, uint64_t used, int64_t more) -> int64_t {
    if (limit == 0 || more <= 0) return 0;
    return static_cast<int64_t>(used) + more - static_cast<int64_t>(limit);
  };
  return {over(quota.sessions, sessions, need.sessions), over(quota.bytes, bytes, need.bytes)};
}

/// Returns the tombstone lifetime for an evicted anonymous session. The number of tombstones per
/// period is limited, so that a flood of sessions cannot fill memory with them.
TimeMs TombstoneMs(const Namespace& ns, const SessionPolicy& policy, TimeMs now) {
  constexpr uint64_t kSessionsForEach = 8;
  constexpr uint64_t kLeast = 100;
  QuotaState& state = ns.quota_state;
  if (now >= state.tombstones_until) {
    state.tombstones_until = now + policy.tombstone_ms;
    state.tombstones_left = std::max(ns.counts.live / kSessionsForEach, kLeast);
  }
  if (state.tombstones_left == 0) return 0;
  --state.tombstones_left;
  return policy.tombstone_ms;
}

/// Evicts anonymous sessions until the excess is gone, sparing those that are moving to another
/// shard. If there are no others, the quota is temporarily exceeded.
void EndAnonymous(const SessionSpace& space, const QuotaChange& change, Amount need, Amount excess,
                  TimeMs now, WriteBatch& batch) {
  DCHECK(excess.any());
  const Namespace& ns = *change.ns;
  if (excess.sessions <= 0) need.sessions = 0;
  if (excess.bytes <= 0) need.bytes = 0;
  std::vector<SessionKey> ended;
  space.quotas().OldestAnonymous(ns, now, [&](const SessionKey& key) {
    if (change.old != nullptr && key == change.old->key) return true;
    const SessionSpace::Found found = space.Find(key, now);
    DCHECK(found.entry != nullptr && found.view.anonymous());  // a quota evicts no user's session
    if (IsOutgoing(space, found, now)) return true;
    ended.push_back(key);
    const uint64_t bytes = space.BytesOf(*found.entry);
    need.TakeOff(bytes);
    excess.TakeOff(bytes);
    return excess.any() && (ended.size() < kAnonymousAtOnceMax || need.any());
  });
  // A command that exceeded its work limit will run again, so it must not use up tombstones.
  if (space.work().exceeded()) return;
  for (const SessionKey& key : ended)
    Add(batch,
        SessionEndOp{key, SessionEnd::kEvicted, now + TombstoneMs(ns, space.PolicyOf(&ns), now)});
}

tl::unexpected<Error> Refusal(const SessionQuota& whole, const SessionQuota& part,
                              const Amount& excess) {
  const bool of_sessions = excess.sessions > 0;
  const uint64_t limit = of_sessions ? whole.sessions : whole.bytes;
  const uint64_t here = of_sessions ? part.sessions : part.bytes;
  return Fail(Code::kVerbatim, "QUOTA {} {} of the namespace leaves no room for {}{}",
              of_sessions ? "max-sessions" : "max-memory", limit,
              of_sessions ? "another session" : "this write",
              here == limit ? "" : " in this shard, whose part is " + std::to_string(here));
}

/// Fails if the command has exceeded its WorkLimit. No client sees this error.
Result<void> CheckWork(const SessionSpace& space) {
  if (space.work().exceeded()) return Fail(Code::kUnavailable, "the quota is being recounted");
  return {};
}

void TakeOffEvicted(const SessionSpace& space, const QuotaChange& change, std::string_view user,
                    TimeMs now, Amount& amount) {
  if (change.evicted == nullptr) return;
  for (const SessionHandle& handle : *change.evicted)
    if (const auto key = space.users().FindHandle(*change.ns, user, handle, now))
      amount.TakeOff(space.BytesOf(*space.Find(*key, now).entry));
}

/// Ends timed-out devices of `user` until nothing is `lacking`, or none is left. Returns the amount
/// that this frees.
Amount EndTimedOut(const SessionSpace& space, const QuotaChange& change, std::string_view user,
                   Amount lacking, TimeMs now, WriteBatch& batch) {
  std::vector<SessionHandle>& evicted = *change.evicted;
  const SessionKey* const self = change.old == nullptr ? nullptr : &change.old->key;
  Amount freed;
  for (const auto& device :
       TimedOutDevices(space, *change.ns, user, kEvictedListedMax, self, now)) {
    if (!lacking.any() || evicted.size() >= kEvictedListedMax) break;
    if (!space.IsOpen(device.key.slot()) || std::ranges::count(evicted, device.handle) > 0)
      continue;
    batch.Require(LogoutLevel(space.PolicyOf(change.ns)));
    AddEnd(space, *change.ns, device.key, SessionEnd::kEvicted, now, batch);
    evicted.push_back(device.handle);
    const uint64_t bytes = space.BytesOf(*device.entry);
    lacking.TakeOff(bytes);
    ++freed.sessions;
    freed.bytes += static_cast<int64_t>(bytes);
  }
  return freed;
}

/// Enforces the quota for a change. `bytes` returns the session's charged size after the change.
Result<void> Fit(const SessionSpace& space, const QuotaChange& change, std::string_view user,
                 FunctionRef<uint64_t()> bytes, TimeMs now, WriteBatch& batch) {
  const Namespace* const ns = change.ns;
  const SessionQuota& whole = space.PolicyOf(ns).quota;
  DCHECK(whole.any() && (change.old == nullptr || change.old->entry != nullptr));
  const bool has_new_owner = change.old == nullptr || change.old->view.user != user;
  if (ns != nullptr && has_new_owner) TRY_VOID(FitTombstones(space, *ns, user.empty(), now, batch));
  const uint64_t old_bytes = change.old == nullptr ? 0 : space.BytesOf(*change.old->entry);
  Amount need;
  if (whole.sessions != 0 && change.old == nullptr) need.sessions = 1;
  if (whole.bytes != 0)
    need.bytes = static_cast<int64_t>(bytes()) - static_cast<int64_t>(old_bytes);
  if (!need.any()) return {};
  const SessionQuota quota = space.quotas().PartOf(whole);
  // Namespace counts are an upper bound, since they include expired and migrated sessions.
  SessionCounts counts = ns == nullptr ? SessionCounts() : ns->counts;
  if (!Excess(quota, counts.live, counts.bytes, need).any()) [[likely]]
    return {};
  if (ns == nullptr) return Refusal(whole, quota, Excess(quota, 0, 0, need));

  TakeOffEvicted(space, change, user, now, need);
  counts = space.OwnCountsOf(ns, now);
  TRY_VOID(CheckWork(space));
  Amount excess = Excess(quota, counts.live, counts.bytes, need);
  if (!excess.any()) return {};
  space.quotas().RecordCrowded(*ns, now);
  const bool is_anonymous = change.old != nullptr && change.old->view.anonymous();
  Amount lacking =
      Excess(quota, counts.live - counts.anonymous,
             counts.bytes - counts.anonymous_bytes + (is_anonymous ? old_bytes : 0), need);
  if (lacking.any() && has_new_owner && !user.empty() && change.evicted != nullptr) {
    const Amount freed = EndTimedOut(space, change, user, lacking, now, batch);
    for (Amount* const amount : {&need, &excess, &lacking}) {
      amount->sessions -= freed.sessions;
      amount->bytes -= freed.bytes;
    }
  }
  if (lacking.any()) {
    ++ns->counters.refused;
    batch.Clear();
    return Refusal(whole, quota, lacking);
  }
  if (excess.any()) EndAnonymous(space, change, need, excess, now, batch);
  return CheckWork(space);
}

/// The size of a changed session, without the growth of its fields' versions beyond
/// `version_bytes`. A write that frees as much as it adds must work at any version.
uint64_t BytesToAdmit(const SessionDraft& draft, uint64_t version_bytes) {
  return draft.CountedBytes() - (std::max(draft.VersionBytes(), version_bytes) - version_bytes);
}

/// Enforces the quota for an op that sets metadata and fields.
template <typename ItemsOp>
Result<void> FitItems(const SessionSpace& space, const QuotaChange& change, std::string_view user,
                      const ItemsOp& op, TimeMs now, WriteBatch& batch) {
  const auto bytes = [&] {
    SessionDraft draft;
    if (change.old != nullptr) draft.Load(change.old->view, *change.ns->names);
    const uint64_t version_bytes = draft.VersionBytes();
    draft.head.user = user;
    draft.SetItems(op);
    if constexpr (std::is_same_v<ItemsOp, SessionPlaceOp>)
      for (const PlacedToken& token : op.tokens) draft.rotated += token.key.view();
    if (change.merge != nullptr) draft.SetItems(*change.merge);
    return BytesToAdmit(draft, version_bytes);
  };
  return Fit(space, change, user, bytes, now, batch);
}

}  // namespace

Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change, const SessionPutOp& op,
                      TimeMs now, WriteBatch& batch) {
  return FitItems(space, change, op.user, op, now, batch);
}

Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                      const SessionMergeOp& op, TimeMs now, WriteBatch& batch) {
  DCHECK(change.old != nullptr && change.old->key == op.key);
  // Deleting fields is always allowed, even though a deletion marker can be larger than the value.
  if (op.meta.empty() && op.fields.empty()) return {};
  return FitItems(space, change, change.old->view.user, op, now, batch);
}

Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                      const SessionRotateOp& op, TimeMs now, WriteBatch& batch) {
  DCHECK(change.old != nullptr && change.old->key == op.key);
  if (change.old->view.rotated_count() >= RotatedToken::kMax)
    TRY_VOID(FitTombstones(space, *change.ns, op.user.empty(), now, batch));
  const auto bytes = [&] {
    const SessionView& old = change.old->view;
    const size_t rotated = std::min<size_t>(old.rotated_count() + 1, RotatedToken::kMax);
    uint64_t whole = space.BytesOf(*change.old->entry);
    if (change.merge != nullptr) {
      SessionDraft draft;
      draft.Load(old, *change.ns->names);
      const uint64_t version_bytes = draft.VersionBytes();
      draft.SetItems(*change.merge);
      whole = BytesToAdmit(draft, version_bytes);
    }
    return whole + CountedHeadBytes(op.user.size(), rotated) -
           CountedHeadBytes(old.user.size(), old.rotated_count());
  };
  return Fit(space, change, op.user, bytes, now, batch);
}

Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                      const SessionPlaceOp& op, TimeMs now, WriteBatch& batch) {
  return FitItems(space, change, op.user, op, now, batch);
}

Result<void> FitQuota(const SessionSpace& space, const QuotaChange& change,
                      std::span<const SessionMergeOp> ops, TimeMs now, WriteBatch& batch) {
  const auto bytes = [&] {  // Charge the growth of all sessions as if it were one session's.
    uint64_t before = 0;
    uint64_t after = 0;
    SessionDraft draft;
    for (const SessionMergeOp& op : ops) {
      if (op.meta.empty() && op.fields.empty()) continue;
      draft.Load(space.Find(op.key, now).view, *change.ns->names);
      before += draft.CountedBytes();
      const uint64_t version_bytes = draft.VersionBytes();
      draft.SetItems(op);
      after += BytesToAdmit(draft, version_bytes);
    }
    return space.BytesOf(*change.old->entry) + after - std::min(before, after);
  };
  return Fit(space, change, change.old->view.user, bytes, now, batch);
}

}  // namespace cloakroom
