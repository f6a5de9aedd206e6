#include "store/operations/sessions/user_update.h"

#include <algorithm>
#include <deque>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/updated_fields.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

/// The part of `changes` that applies to `found`. A timed-out device takes no fields.
SetSessionRequest ChangesFor(const FoundSession& found, SetSessionRequest changes) {
  if (found.is_dormant) changes.deleted = changes.fields = {};
  return changes;
}

}  // namespace

FoundSession FindByHandle(const SessionSpace& space, const Namespace* ns, std::string_view user,
                          std::string_view handle, TimeMs now) {
  const std::optional<SessionHandle> parsed = ParseHandle(handle);
  if (ns == nullptr || !parsed) return {};
  const std::optional<SessionKey> key = space.users().FindHandle(*ns, user, *parsed, now);
  return key ? FindSession(space, *key, now) : FoundSession();
}

void SessionSlice::Add(const FoundSession& found) {
  if (found.is_device())
    sessions.push_back(found);
  else if (found.cut && !InjectBug(Bug::kPresetHidesUpdate))
    expired.push_back(found);
}

SessionSlice SliceOfUser(const SessionSpace& space, const Namespace* ns, std::string_view user,
                         std::optional<SessionHandle> from, const SetSessionRequest& changes,
                         TimeMs now) {
  constexpr size_t kItemCostBytes = 32;  // Even a short field has a fixed processing cost.
  SessionSlice slice;
  if (ns == nullptr) return slice;
  size_t change_bytes = 0;
  for (const StringSpan list : {changes.deleted, changes.meta, changes.fields})
    for (const std::string_view text : list) change_bytes += text.size() + kItemCostBytes;
  size_t visited = 0;
  size_t bytes = 0;
  const auto visit = [&](const SessionHandle& handle, const SessionKey& key) {
    if (++visited > SessionSlice::kSessionsMax || bytes >= SessionSlice::kBytesMax) {
      slice.next = handle;
      return false;
    }
    const FoundSession found = FindSession(space, key, now);
    if (found.entry == nullptr || !space.Owns(key.slot())) return true;
    bytes += found.entry->plain_size() + found.view.field_count * kItemCostBytes + change_bytes;
    slice.Add(found);
    return true;
  };
  if (!from) from.emplace().bytes.fill('\x80');  // Handles compare as signed bytes.
  if (const ManySessions* const many = space.users().ManyOf(*ns, user)) {
    many->ByHandle(*from, visit);
    return slice;
  }
  auto few = space.users().Newest(*ns, user, now, nullptr, SIZE_MAX);
  std::ranges::sort(few, std::less(), &UserSession::handle);
  for (const UserSession& each : few)
    if (!(each.handle < *from) && !visit(each.handle, each.key)) break;
  return slice;
}

bool Enlarges(const SessionSpace& space, std::span<const FoundSession> sessions,
              const SetSessionRequest& changes) {
  if (changes.meta.empty() && changes.fields.empty()) return false;
  SessionDraft draft;
  return std::ranges::any_of(sessions, [&](const FoundSession& found) {
    draft.Load(found.view, *space.NamespaceOf(found.view).names);
    const uint64_t before = draft.meta.Bytes() + draft.fields.Bytes();
    const SetSessionRequest own = ChangesFor(found, changes);
    draft.SetItems(SessionMergeOp{found.key, 0, own.deleted, own.meta, own.fields});
    return draft.meta.Bytes() + draft.fields.Bytes() > before;
  });
}

Result<void> UpdateSessions(const SessionSpace& space, std::span<const FoundSession> sessions,
                            const SetSessionRequest& changes, TimeMs now, WriteBatch& batch) {
  std::vector<SessionMergeOp> merges;
  std::deque<DeviceChange> records;
  const bool is_recorded = !changes.deleted.empty() || !changes.fields.empty();
  for (const FoundSession& found : sessions) {
    DCHECK(found.is_device() && found.view.ns == sessions.front().view.ns);
    if (changes.if_version) TRY_VOID(CheckVersion(found.view, changes.if_version));
    TRY(const std::optional<SessionMergeOp> change,
        MergeOf(space, found, ChangesFor(found, changes)));
    if (!is_recorded || found.is_dormant || (!change && InjectBug(Bug::kUpdateSkipsAbsent))) {
      if (change) merges.push_back(*change);
      continue;
    }
    // Record even the removal of a field that the session lacks: a request may be about to set it.
    SessionDevice device = space.DeviceOf(found.view);
    const uint32_t version =
        found.view.version + 1 + SkipLostVersions(space, found.view, now, device);
    merges.push_back({found.key, version, changes.deleted, changes.meta, changes.fields});
    RecordUpdate(merges.back(), device);
    merges.push_back(records.emplace_back(found.key, version, device).op());
  }
  if (merges.empty()) return {};
  const Namespace& ns = space.NamespaceOf(sessions.front().view);
  if (space.PolicyOf(&ns).quota.any() && Enlarges(space, sessions, changes))
    TRY_VOID(FitQuota(space, {&ns, &sessions.front()}, merges, now, batch));
  for (const SessionMergeOp& merge : merges) Add(batch, merge);
  return {};
}

}  // namespace cloakroom
