#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "store/base/check.h"
#include "store/base/number.h"
#include "store/operations/sessions/login_meta.h"
#include "store/operations/sessions/logout_quota.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/remote_login.h"
#include "store/operations/sessions/repeated_rotation.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/undelivered.h"
#include "store/operations/sessions/unread.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

using TokenState = SessionSpace::TokenState;

/// Logs a use of the session if one is due, along with any shortening of its timeouts.
void RecordUse(const SessionSpace& space, OpenedSession& opened, TimeMs now, WriteBatch& batch) {
  DCHECK(opened.found.state == TokenState::kLive);  // a slide must not revive a session
  const SessionView& view = opened.found.view;
  if (opened.found.cut) [[unlikely]]
    AddCut(space, opened.found, now, batch);
  const SessionPolicy& policy = space.PolicyOf(&space.NamespaceOf(view));
  if (!SlideIsDue(view, opened.seen, policy, now) && !view.unread()) return;
  Add(batch, SessionSlideOp{opened.found.key, now, view.idle_ms});
  opened.slid = true;
  opened.seen = now;
  opened.deadline = SlidDeadline(view, now);
}

void Slide(const SessionSpace& space, OpenedSession& opened, TimeMs now, WriteBatch& batch) {
  RecordUseInMemory(opened.found, now);
  RecordUse(space, opened, now, batch);
}

/// Like Slide, but a write does not count as the first read.
void SlideForWrite(const SessionSpace& space, OpenedSession& opened, TimeMs now,
                   WriteBatch& batch) {
  if (!opened.found.view.unread()) [[likely]]
    return Slide(space, opened, now, batch);
  RecordUseInMemory(opened.found, now);
}

Result<void> CheckVersions(const SessionView& session, const FieldNames& names,
                           const SetSessionRequest& request) {
  const auto conflict = [&] { return Fail(Code::kVersionConflict, "{}", session.version); };
  if (!request.since) return CheckVersion(session, request.if_version);
  const int64_t since = *request.since;
  if (since > session.version || since < session.logged_out) return conflict();
  // Only the highest version of old field deletions is remembered. The check may therefore report a
  // false conflict, but never misses a real one.
  std::set<std::string_view> unknown(request.unchanged.begin(), request.unchanged.end());
  bool changed = false;
  ForEachStoredField(session, names, [&](const SessionItem& item) {
    if (unknown.erase(item.name) > 0 && item.version > since) changed = true;
  });
  if (changed || (!unknown.empty() && session.forgotten > since)) return conflict();
  return {};
}

/// Checks that the session stays within its size limit after a merge.
Result<void> CheckMerged(const SessionSpace::Found& found, const FieldNames& names,
                         const SessionMergeOp& op, const SessionPolicy& policy) {
  const SessionView& session = found.view;
  uint64_t added = 0;
  for (const std::string_view text : op.meta) added += text.size();
  for (const std::string_view text : op.fields) added += text.size();
  if (ItemBytesBound(session, *found.entry) + added <= policy.max_bytes) [[likely]]
    return {};

  uint64_t before = 0;
  const auto add = [&before](const SessionItem& item) { before += item.Bytes(); };
  ForEachStoredMeta(session, names, add);
  ForEachStoredField(session, names, add);
  SessionDraft draft;
  draft.Load(session, names);
  draft.SetItems(op);
  // A session that exceeds a lowered size limit may still shrink.
  const uint64_t after = draft.meta.Bytes() + draft.fields.Bytes();
  return after < before ? Result<void>() : CheckSize(after, policy);
}

/// Adds ops that update the session and record its use, if the policy's limits allow the update.
Result<void> AddMerge(const SessionSpace& space, const Namespace& ns, OpenedSession& opened,
                      const SessionMergeOp& op, TimeMs now, WriteBatch& batch) {
  const SessionPolicy& policy = space.PolicyOf(&ns);
  TRY_VOID(CheckMerged(opened.found, *ns.names, op, policy));
  if (policy.quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {&ns, &opened.found}, op, now, batch));
  SlideForWrite(space, opened, now, batch);
  Add(batch, op);
  return {};
}

/// Whether the session has any of the fields named in `wanted`.
bool AnyPresent(const SessionView& session, const FieldNames& names, StringSpan wanted) {
  if (wanted.empty()) return false;
  const std::set<std::string_view> set(wanted.begin(), wanted.end());
  bool any = false;
  ForEachStoredField(session, names, [&](const SessionItem& item) {
    if (!item.deleted && set.count(item.name) > 0) any = true;
  });
  return any;
}

/// Builds the op that logs a session out. The resulting anonymous session gets a new handle.
SessionLogoutOp LogoutOf(const SessionSpace::Found& found, const SetSessionRequest& request,
                         const SessionPolicy& policy) {
  SessionLogoutOp op{.key = found.key,
                     .handle = HandleAfterEnd(found.key, found.view.handle()),
                     .idle_ms = request.idle_ms.value_or(policy.anon_idle_ms),
                     .abs_ms = request.abs_ms.value_or(policy.anon_abs_ms),
                     .version = found.view.version + 1};
  CutToPreset(policy, /*is_anonymous=*/true, op.idle_ms, op.abs_ms);
  return op;
}

/// Records a use of the session, applying any timeouts given in `request`.
void SlideWith(const SessionSpace& space, OpenedSession& opened, const SetSessionRequest& request,
               TimeMs now, WriteBatch& batch) {
  if (!request.idle_ms && !request.abs_ms) [[likely]]
    return SlideForWrite(space, opened, now, batch);
  const SessionView& view = opened.found.view;
  SessionPutOp op = UnchangedPut(space, opened.found);
  SetLifetimes(request, space.PolicyOf(&space.NamespaceOf(view)), now, op);
  if (op.idle_ms == view.idle_ms && op.abs_ms == view.abs_ms)
    return SlideForWrite(space, opened, now, batch);
  RecordUseInMemory(opened.found, now);
  op.seen = now;
  KeepUnread(view, op);
  Add(batch, op);
}

}  // namespace

Result<std::optional<SessionMergeOp>> MergeOf(const SessionSpace& space,
                                              const SessionSpace::Found& found,
                                              const SetSessionRequest& request) {
  DCHECK(found.entry != nullptr);
  const Namespace& ns = space.NamespaceOf(found.view);
  if (request.meta.empty() && request.fields.empty() &&
      !AnyPresent(found.view, *ns.names, request.deleted))
    return std::nullopt;
  const SessionMergeOp op = {found.key, found.view.version + 1, request.deleted, request.meta,
                             request.fields};
  TRY_VOID(CheckMerged(found, *ns.names, op, space.PolicyOf(&ns)));
  return op;
}

Result<OpenedSession> OpenSession(const SessionSpace& space, const PresentedToken& token,
                                  OpenMode mode, TimeMs now, WriteBatch& batch) {
  OpenedSession opened{LookUp(space, token, mode.may_write, now, batch), 0, 0};
  if (opened.found.state != TokenState::kLive) {
    if (IsOutgoing(space, opened.found, now))
      return Fail(Code::kVerbatim, "TRYAGAIN The session is migrating to another shard");
    return NoSession();
  }
  if (opened.found.old_token) [[unlikely]]
    TRY_VOID(CheckSlotIsOpen(space, token.key, opened.found));
  DCHECK(opened.found.entry != nullptr && now < opened.found.view.deadline());
  opened.seen = opened.found.view.seen;
  opened.deadline = opened.found.view.deadline();
  if (opened.found.view.unread()) [[unlikely]] {
    opened.seen = opened.found.view.created;
    opened.deadline = SlidDeadline(opened.found.view, opened.seen);
  }
  if (mode.slide && mode.record_use) RecordUseInMemory(opened.found, now);
  if (mode.slide && mode.extend && mode.may_write) RecordUse(space, opened, now, batch);
  return opened;
}

void RecordFirstRead(const SessionSpace& space, const FoundSession& found, TimeMs now,
                     WriteBatch& batch) {
  DCHECK(found.view.unread());  // or the op would move the last use back
  if (found.cut) AddCut(space, found, now, batch);
  Add(batch, SessionSlideOp{found.key, found.view.created, found.view.idle_ms});
}

Result<uint32_t> SetSession(const SessionSpace& space, const PresentedToken& token,
                            const SetSessionRequest& request, TimeMs now, WriteBatch& batch) {
  TRY(OpenedSession opened, OpenSession(space, token, {.slide = false}, now, batch));
  const SessionView& view = opened.found.view;
  const Namespace& ns = space.NamespaceOf(view);
  TRY_VOID(CheckVersions(view, *ns.names, request));
  const SessionPolicy& policy = space.PolicyOf(&ns);
  SetSessionRequest changes = request;
  std::vector<std::string_view> logout_meta;
  if (request.logout) [[unlikely]]
    changes.meta = logout_meta = LogoutMeta(space, view, request.meta);
  TRY(const std::optional<SessionMergeOp> merge, MergeOf(space, opened.found, changes));
  if (merge && policy.quota.any() && !(request.logout && space.FitsLogout(*merge))) [[unlikely]]
    TRY_VOID(FitQuota(space, {&ns, &opened.found}, *merge, now, batch));
  if (request.logout) [[unlikely]] {
    ForgetUndeliveredRotation(space, opened.found, now, batch);
    Add(batch, LogoutOf(opened.found, request, policy));
  } else {
    SlideWith(space, opened, request, now, batch);
  }
  if (merge) Add(batch, *merge);
  return view.version + (merge || request.logout ? 1 : 0);
}

Result<int64_t> IncrementSession(const SessionSpace& space, const PresentedToken& token,
                                 std::string_view field, int64_t increment, TimeMs now,
                                 WriteBatch& batch) {
  TRY(OpenedSession opened, OpenSession(space, token, {.slide = false}, now, batch));
  const SessionView& view = opened.found.view;
  const Namespace& ns = space.NamespaceOf(view);
  int64_t value = 0;
  bool integer = true;
  ForEachField(view, *ns.names, [&](const SessionItem& item) {
    if (!item.deleted && item.name == field) integer = ParseInteger(item.value, value);
  });
  if (!integer) return Fail(Code::kInvalid, "the field's value is not an integer");
  if (__builtin_add_overflow(value, increment, &value))
    return Fail(Code::kInvalid, "increment or decrement would overflow");
  const std::string text = std::to_string(value);
  const std::string_view pair[] = {field, text};
  const SessionMergeOp op = {opened.found.key, view.version + 1, {}, {}, pair};
  TRY_VOID(AddMerge(space, ns, opened, op, now, batch));
  return value;
}

Result<TimeMs> TouchSession(const SessionSpace& space, const PresentedToken& token,
                            std::optional<TimeMs> idle_ms, TimeMs now, WriteBatch& batch) {
  TRY(OpenedSession opened, OpenSession(space, token, {.slide = !idle_ms}, now, batch));
  SessionView& view = opened.found.view;
  if (idle_ms)
    CutToPreset(space.PolicyOf(&space.NamespaceOf(view)), view.anonymous(), *idle_ms, view.abs_ms);
  if (idle_ms && *idle_ms != view.idle_ms) {
    RecordUseInMemory(opened.found, now);
    if (opened.found.cut) AddCut(space, opened.found, now, batch);
    view.idle_ms = *idle_ms;
    Add(batch, SessionSlideOp{opened.found.key, now, view.idle_ms});
    opened.deadline = SlidDeadline(view, now);
  } else if (idle_ms) {
    Slide(space, opened, now, batch);
  }
  return opened.deadline - now;
}

std::optional<SessionKey> SuccessorSession(const SessionSpace& space, const SessionKey& token,
                                           TimeMs now) {
  std::optional<SessionKey> successor;
  // Forgotten tokens can be reused, so the chain of rotations might contain a cycle.
  for (size_t steps = 0; steps < 2 * RotatedToken::kMax; ++steps) {
    const std::optional<RotatedToken> rotated =
        space.RotatedTokenAt(successor.value_or(token), now);
    if (!rotated) return successor;
    const bool may_end =
        rotated->nonce.ends_ms() != 0 && now < rotated->rotated_at + rotated->nonce.ends_ms();
    if (!may_end && now >= rotated->grace_until) break;
    successor = rotated->session;
    if (!space.Owns(successor->slot())) return successor;
  }
  return std::nullopt;
}

size_t DestroySessions(const SessionSpace& space, std::span<const PresentedToken> tokens,
                       TimeMs now, WriteBatch& batch) {
  // An old and a new token may name one session, and a token may be given twice.
  std::set<SessionKey> ended;
  size_t lived = 0;
  for (const PresentedToken& token : tokens) {
    const FoundSession found = FindSession(space, token.key, now, token.ns);
    const std::optional<SessionKey> successor = found.state == TokenState::kLive && !found.old_token
                                                    ? std::nullopt
                                                    : SuccessorSession(space, token.key, now);
    const bool may_reuse = token.if_rotated == IfRotated::kReuse;
    if (found.reused_elsewhere && !successor && may_reuse)
      space.RecordRemoteReuse(*found.elsewhere, token.ns);
    // If the token's successor is in another shard, that shard ends the session. A local entry may
    // be just a migrating copy.
    if (found.entry == nullptr || (successor && !space.IsOpen(successor->slot()))) continue;
    if (found.is_dormant) continue;  // A token that has timed out can do nothing.
    // The session may be anonymous because of the caller's own SESSION.SET ... LOGOUT.
    const bool is_followed = found.state == TokenState::kRotated && !may_reuse &&
                             space.IsOpen(found.key.slot()) &&
                             (found.view.anonymous() || Follows(space, token, found, now));
    const bool live = found.state == TokenState::kLive || HasUndeliveredToken(space, found, now) ||
                      IsOutgoing(space, found, now) || is_followed ||
                      (MayRepeat(space, token.key, found) && space.IsOpen(found.key.slot())) ||
                      (found.state == TokenState::kRotated && successor == found.key);
    const bool rotated = !live && found.state == TokenState::kRotated;
    const Namespace& ns = space.NamespaceOf(found.view);
    if (rotated && !(may_reuse && RecordReuse(space, found, token.ns))) continue;
    if (tokens.size() > 1 && !ended.insert(found.key).second) continue;
    if (!live && !rotated) {
      AddCut(space, found, now, batch);
      continue;
    }
    const SessionEnd reason = live ? SessionEnd::kDestroyed : SessionEnd::kRevoked;
    if (found.view.anonymous() && SparesTombstone(space, ns, now))
      Add(batch, SessionEndOp{found.key, reason, now});
    else
      AddEnd(space, ns, found.key, live ? reason : SessionEnd::kReused, now, batch);
    if (live) ++lived;
  }
  return lived;
}

}  // namespace cloakroom
