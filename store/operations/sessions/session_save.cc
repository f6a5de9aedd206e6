#include <deque>
#include <string>
#include <vector>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/operations/sessions/device.h"
#include "store/operations/sessions/login_meta.h"
#include "store/operations/sessions/policy.h"
#include "store/operations/sessions/quota.h"
#include "store/operations/sessions/session.h"
#include "store/operations/sessions/session_rules.h"
#include "store/operations/sessions/token.h"
#include "store/operations/sessions/undelivered.h"
#include "store/operations/sessions/unread.h"
#include "store/operations/sessions/updated_fields.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {
namespace {

using TokenState = SessionSpace::TokenState;

/// The field changes that SESSION.SAVE makes. Field lists alternate between names and values.
class SavedFields {
 public:
  /// Computes the field changes against the session `old`, which is nullptr for a new session.
  SavedFields(const SessionSpace& space, const SessionView* old, const SaveRequest& request) {
    SessionItems before;
    if (old != nullptr)
      ForEachField(*old, *space.NamespaceOf(*old).names, [&](SessionItem item) {
        item.name = texts_.emplace_back(item.name);
        item.value = texts_.emplace_back(item.value);
        before.Append(item);
      });
    SessionDraft draft;
    if (!request.replaces) draft.fields = before;
    draft.SetItems(SessionMergeOp{{}, 0, request.deleted, {}, request.fields});
    SessionItems after = Ordered(draft.fields, request.order);

    for (const SessionItem& item : before.all())
      if (!item.deleted && after.Find(item.name) == nullptr) deleted_.push_back(item.name);
    // A merge keeps each field at its current or former position, and appends new fields.
    size_t last_place = 0;
    for (const SessionItem& item : after.all()) {
      all_.insert(all_.end(), {item.name, item.value});
      const SessionItem* const known = before.Find(item.name);
      if (known == nullptr || known->deleted || known->value != item.value)
        changed_.insert(changed_.end(), {item.name, item.value});
      const size_t place =
          known == nullptr ? before.all().size() : static_cast<size_t>(known - before.all().data());
      is_merge_ = is_merge_ && place >= last_place;
      last_place = place;
    }
  }

  [[nodiscard]] StringSpan all() const { return all_; }
  [[nodiscard]] StringSpan changed() const { return changed_; }
  /// The names of the deleted fields.
  [[nodiscard]] StringSpan deleted() const { return deleted_; }
  /// Whether a merge of the differences gives the fields in the right order.
  [[nodiscard]] bool is_merge() const { return is_merge_; }

 private:
  /// Returns the fields that are not deleted, starting with those listed in `order`.
  static SessionItems Ordered(SessionItems& fields, StringSpan order) {
    SessionItems ordered;
    const auto add = [&ordered](const SessionItem* item) {
      if (item != nullptr && !item->deleted) ordered.Set(item->name, item->value);
    };
    for (const std::string_view name : order) add(fields.Find(name));
    for (const SessionItem& item : fields.all()) add(&item);
    return ordered;
  }

  std::deque<std::string> texts_;
  std::vector<std::string_view> all_;
  std::vector<std::string_view> changed_;
  std::vector<std::string_view> deleted_;
  bool is_merge_ = true;
};

/// The meta of a session that SESSION.SAVE writes as a whole. Empty if it stays as it is.
class SavedMeta {
 public:
  /// `old` is the session whose meta is kept, or nullptr.
  SavedMeta(const SessionSpace& space, const SessionView* old, bool logs_out, StringSpan given)
      : all_(given.begin(), given.end()) {
    if (old == nullptr) return;
    if (logs_out) all_ = LogoutMeta(space, *old, given);
    if (all_.empty()) return;
    ForEachClientMeta(*old, *space.NamespaceOf(*old).names, [this](const SessionItem& item) {
      texts_.emplace_back(item.name);
      texts_.emplace_back(item.value);
    });
    all_.insert(all_.begin(), texts_.begin(), texts_.end());  // a later pair wins
  }

  [[nodiscard]] StringSpan all() const { return all_; }

 private:
  std::deque<std::string> texts_;
  std::vector<std::string_view> all_;
};

/// Whether `request` is the retry of a save that ended the session but whose reply was lost.
bool RepeatsEnd(const SessionSpace& space, const SessionSpace::Found& found,
                const SaveRequest& request) {
  if ((!request.user && !request.restarts) ||
      found.view.handle() != HandleAfterEnd(found.key, *request.handle) ||
      found.view.user != request.user.value_or(found.view.user))
    return false;
  const SavedFields fields(space, &found.view, request);
  return fields.changed().empty() && fields.deleted().empty();
}

/// Whether `id` recently belonged to a session, in this namespace or possibly in another.
bool HasTombstone(const SessionSpace& space, const PresentedToken& id, TimeMs now) {
  return FindSession(space, id.key, now, id.ns).state != TokenState::kUnknown ||
         FindSession(space, ScopedKey(id.key, id.ns), now, id.ns).state != TokenState::kUnknown;
}

/// Returns the key under which to create a session for `id`.
SessionKey FreeKey(const SessionSpace& space, const PresentedToken& id, TimeMs now) {
  const SessionSpace::Found found = space.Find(id.key, now);
  const bool is_free = found.entry == nullptr && !found.elsewhere;
  return is_free && id.text.size() >= kForeignTokenCharsMin ? id.key : ScopedKey(id.key, id.ns);
}

/// What a session that restarts for the same user keeps of its device: the record of updated
/// fields. Requests that read the old session can still save under its id.
SessionDevice UpdatesOf(SessionDevice known) {
  SessionDevice kept;
  kept.updates = std::move(known.updates);
  kept.updates_forgotten = known.updates_forgotten;
  return kept;
}

/// Writes a whole session. The timeouts restart if the session is new or a user logs in. `old` is
/// the live session with this id, or nullptr.
Result<SavedSession> Rewrite(const SessionSpace& space, const PresentedToken& id,
                             const FoundSession* old, const SaveRequest& request, StringSpan fields,
                             TimeMs now, Random& random, WriteBatch& batch) {
  DCHECK(old == nullptr || old->is_device());
  const Namespace* const ns = space.FindNamespace(id.ns);
  const SessionPolicy& policy = space.PolicyOf(ns);
  const std::string_view old_user = old == nullptr ? "" : old->view.user;
  const std::string_view user = request.user.value_or(old_user);
  const bool begins = old == nullptr || request.restarts || user != old_user;
  const bool is_login = begins && !user.empty();
  const bool ends = request.restarts || (user != old_user && !old_user.empty());

  SessionPutOp op = old == nullptr ? SessionPutOp() : UnchangedPut(space, *old);
  if (old == nullptr) {
    op.key = FreeKey(space, id, now);
    DCHECK(op.key.slot() == id.key.slot());  // commands are routed by the id
    op.handle = IssueHandle(random);
  } else if (ends) {
    op.handle = HandleAfterEnd(op.key, op.handle);
  }
  if (begins) {
    op.created = op.abs_start = now;
    op.idle_ms = user.empty() ? policy.anon_idle_ms : policy.idle_ms;
    TRY(op.auth_at, CheckAuthAt(space, ns, user, is_login ? request.auth_at : std::nullopt,
                                is_login ? now : TimeMs{0}, now));
  }
  op.ns = id.ns;
  op.user = user;
  op.seen = now;
  SetLifetimes({.idle_ms = request.idle_ms, .abs_ms = kSpanMsMax}, policy, now, op);
  ++op.version;
  std::optional<DeviceChange> updates;
  if (old != nullptr && is_login && user == old_user && !InjectBug(Bug::kRestartForgetsUpdates)) {
    // No later update would skip the lost versions, because the restarted session counts as new.
    SessionDevice device = space.DeviceOf(old->view);
    op.version += SkipLostVersions(space, old->view, now, device);
    if (const SessionDevice kept = UpdatesOf(std::move(device)); kept.is_extended())
      updates.emplace(op.key, op.version, kept);
  }
  op.by_put = op.has_fields = op.orders_fields = true;
  const bool keeps_meta = old != nullptr && (!begins || (user.empty() && !old_user.empty()));
  const SavedMeta meta(space, keeps_meta ? &old->view : nullptr, begins, request.meta);
  op.has_meta = !meta.all().empty();
  op.meta = meta.all();
  op.fields = fields;
  TRY_VOID(CheckPairs(0, op.meta, op.fields, policy));

  std::vector<SessionHandle> evicted;
  if (is_login) {
    const SessionKey* const self = user == old_user ? &op.key : nullptr;
    TRY(evicted, EnforceLimit(space, ns, user, std::nullopt, self, now, batch));
  }
  // Charge a logout to the old user, so that the quota does not reject it as a new anonymous
  // session.
  op.user = user.empty() ? old_user : user;
  if (policy.quota.any()) [[unlikely]]
    TRY_VOID(FitQuota(space, {ns, old, &evicted}, op, now, batch));
  op.user = user;
  if (!begins && old->view.unread()) RecordUseInMemory({*old}, now);
  if (!begins)
    KeepUnread(old->view, op);
  else if (old == nullptr)
    LimitUnread(policy, id.text, op);

  if (old != nullptr && begins) {
    ForgetUndeliveredRotation(space, *old, now, batch);
    // A put op can neither change a session's user nor reset its logout marker, so log out or end
    // the old session first.
    if (user.empty() && !old_user.empty())
      Add(batch, SessionLogoutOp{op.key, op.handle, op.idle_ms, op.abs_ms, op.version});
    else if (ends || old->view.logged_out != 0)
      AddEnd(space, *ns, op.key, SessionEnd::kDestroyed, now, batch);
  }
  Add(batch, op);
  if (updates) Add(batch, updates->op());
  return SavedSession{op.handle, user, is_login, old != nullptr && ends, op.key};
}

/// Merges changes into a live session whose user stays the same or logs out.
Result<SavedSession> Merge(const SessionSpace& space, const PresentedToken& id,
                           const SessionSpace::Found& found, const SaveRequest& request, TimeMs now,
                           WriteBatch& batch) {
  const SessionView& old = found.view;
  const bool logout = request.user.value_or(old.user) != old.user;
  DCHECK(!logout || request.user->empty());  // a login is never a merge
  TRY_VOID(SetSession(space, id,
                      {.if_version = old.version,
                       .deleted = request.deleted,
                       .meta = request.meta,
                       .fields = request.fields,
                       .idle_ms = request.idle_ms,
                       .abs_ms = kSpanMsMax,
                       .logout = logout},
                      now, batch));
  if (!logout) return SavedSession{old.handle(), old.user};
  return SavedSession{.handle = HandleAfterEnd(found.key, old.handle()), .has_ended = true};
}

}  // namespace

PresentedToken TokenOfId(const SessionSpace& space, PresentedToken id, TimeMs now) {
  if (FindSession(space, id.key, now, id.ns).state == TokenState::kLive) [[likely]]
    return id;
  const SessionKey scoped = ScopedKey(id.key, id.ns);
  if (space.Find(scoped, now).state == TokenState::kLive) id.key = scoped;
  return id;
}

Result<std::optional<SavedSession>> SaveSession(const SessionSpace& space, const PresentedToken& id,
                                                const SaveRequest& request, TimeMs now,
                                                Random& random, WriteBatch& batch) {
  const PresentedToken token = TokenOfId(space, id, now);
  const Result<OpenedSession> opened = OpenSession(space, token, {.slide = false}, now, batch);
  if (!opened && opened.error().code != Code::kNoSession) return tl::unexpected(opened.error());
  if (!opened) {
    if (request.handle || request.only_existing) return std::nullopt;
    if (request.only_new) {
      // A session imported from another store may contain a login, so REVOKEALL applies to it.
      TRY_VOID(CheckAfterRevokeAll(space, space.FindNamespace(id.ns), request.auth_at, now));
      if (HasTombstone(space, id, now)) return std::nullopt;
    }
    const SavedFields fields(space, nullptr, request);
    const FoundSession occupant = FindSession(space, FreeKey(space, id, now), now);
    if (!occupant.is_dormant)
      return Rewrite(space, id, nullptr, request, fields.all(), now, random, batch);
    // The id has no other key left, so its remembered session must make way.
    SaveRequest restart = request;
    restart.restarts = true;
    restart.user = request.user.value_or("");
    return Rewrite(space, id, &occupant, restart, fields.all(), now, random, batch);
  }

  const FoundSession& found = opened->found;
  const SessionView& old = found.view;
  if (request.only_new) return std::nullopt;
  if (request.handle && *request.handle != old.handle() && !InjectBug(Bug::kSavesOverLogout)) {
    if (RepeatsEnd(space, found, request)) return SavedSession{old.handle(), old.user, false, true};
    return std::nullopt;
  }
  const std::string_view user = request.user.value_or(old.user);
  const bool logs_in = !user.empty() && user != old.user;
  // An attacker who planted the old session id may also know the new one.
  if (found.old_token && (logs_in || request.restarts)) return std::nullopt;
  if (logs_in && !request.restarts && space.PolicyOf(&space.NamespaceOf(old)).strict_login)
    return Fail(Code::kUserMismatch, "strict-login: a login must replace the session's id");
  // Never merge the session data of two different users.
  if (logs_in && !old.anonymous() && !request.replaces) return std::nullopt;

  const bool continues = !logs_in && !request.restarts;
  if (continues && !request.replaces && request.order.empty()) [[likely]]
    return Merge(space, token, found, request, now, batch);
  const SavedFields fields(space, &old, request);
  if (!continues || !fields.is_merge())
    return Rewrite(space, id, &found, request, fields.all(), now, random, batch);
  // Merge only the changed fields, so that a logout works without free memory, unlike a rewrite.
  SaveRequest difference = request;
  difference.deleted = fields.deleted();
  difference.fields = fields.changed();
  return Merge(space, token, found, difference, now, batch);
}

}  // namespace cloakroom
