#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/time.h"
#include "store/op/op.h"
#include "store/op/session_key.h"
#include "store/op/session_op.h"
#include "store/op/session_place_op.h"
#include "store/sessions/change_observer.h"
#include "store/sessions/event_observer.h"
#include "store/sessions/quota_ledger.h"
#include "store/sessions/session_table.h"
#include "store/sessions/user_sessions.h"
#include "store/sessions/value/session_draft.h"

namespace cloakroom {

/// Creates, changes and frees single sessions, keeping the table, user index, counts and observers
/// consistent. After calling a function that may end a session, call
/// SessionTable::EndRotatedTokens.
class SessionWriter {
 public:
  SessionWriter(SessionTable& sessions, UserSessions& users, QuotaLedger& quotas)
      : sessions_(sessions), users_(users), quotas_(quotas) {}

  /// Either observer may be nullptr, which costs nothing.
  void set_observer(EventObserver* observer) { observer_ = observer; }
  void set_change_observer(ChangeObserver* observer) { changes_ = observer; }

  /// Whether the observer wants LoginEvents. New ops must then include the event details.
  [[nodiscard]] bool reports_logins() const {
    return observer_ != nullptr && observer_->watches_logins();
  }
  void ReportLogin(const LoginEvent& event) const {
    if (reports_logins()) [[unlikely]]
      observer_->LoginChanged(event);
  }
  /// Reports `event` with the namespace, user, handle and address of `session`.
  void ReportLogin(const SessionView& session, LoginEvent event) const;
  /// Attributes the following events to `actor`, or to nobody (nullptr). It is local, so readers
  /// may set it.
  void ActFor(const Actor* actor) const { actor_ = actor; }

  // Ops.
  void Put(const RecordHeader& header, const SessionPutOp& op);
  void Slide(const SessionSlideOp& op);
  /// Has the same effect as Slide with the op that `extension` was made from.
  void Extend(const SessionExtension& extension);
  void Merge(TimeMs time, const SessionMergeOp& op);
  void End(TimeMs time, const SessionEndOp& op);
  void Rotate(const RecordHeader& header, const SessionRotateOp& op);
  void FirstUse(const SessionFirstUseOp& op);
  void Logout(TimeMs time, const SessionLogoutOp& op);
  void Place(TimeMs time, const SessionPlaceOp& op);

  /// Frees the session in `entry`, updates the counts, indexes and name dictionary, and leaves
  /// a tombstone until `ending.tombstone_until`.
  void Free(const KeyRef& key, Entry* entry, const SessionEnding& ending, TimeMs now);
  /// Gives the newest serial to a session that a revocation spares.
  void Renumber(const SessionKey& key);
  /// Inserts and counts a session that is encoded already. AddToIndex must follow.
  Entry* Insert(const SessionKey& key, std::string_view value, TimeMs deadline);
  /// Adds a session to the user index, or to the LRU order if it is anonymous. Returns false if
  /// the user has a session with the same handle or order, which ops never cause.
  [[nodiscard]] bool AddToIndex(const SessionKey& key, Entry* entry);

 private:
  /// Frees any ended entry at `key`. Returns the live session at `key`, or nullptr.
  [[nodiscard]] Entry* ClearPlace(const SessionKey& key, TimeMs now);
  /// Writes `draft_` into `entry`, or into a new entry if that is nullptr, and sets its deadline.
  Entry* Store(const SessionKey& key, Entry* entry);
  /// Writes `value_`, whose head has `head_bytes`, into a compressed entry. Unchanged values
  /// stay compressed.
  Entry* OverwriteCompressed(const SessionKey& key, Entry* entry, size_t kept, size_t head_bytes);
  /// Writes `value_` into `entry`.
  Entry* Overwrite(const SessionKey& key, Entry* entry);
  void Recount(const Entry& entry, const SessionView& session, const CountedSession& before);
  /// Removes a session from the counts and indexes. Returns false if a revocation covers it.
  bool Withdraw(const SessionKey& key, const Entry& entry, const SessionView& session);
  /// Adds an ended session to the history, if its namespace has one.
  void Remember(const SessionView& session, const SessionEnding& ending, TimeMs now);
  /// Ends the grace periods of the session's rotated tokens, as every login does. None of these
  /// tokens can end the session afterwards.
  void EndGraces(const SessionKey& key, const SessionView& session, TimeMs now);
  /// Calls `change` for each of `keys`, which are the rotated tokens of a session.
  void ChangeRotated(std::string_view keys, FunctionRef<void(RotatedToken&)> change);

  // Sessions that move between shards.
  void PlaceSession(TimeMs time, const SessionPlaceOp& op);
  /// Erases the entry at `key` without a tombstone. A session's rotated tokens stay until `until`.
  void Vacate(const SessionKey& key, TimeMs time, TimeMs until);
  /// Erases stale copies of the session in `op` that are stored under an older token.
  void EraseStaleCopies(TimeMs time, const SessionPlaceOp& op);
  /// Removes `token` from the session's list of rotated tokens.
  void RemoveRotated(const SessionKey& token, const SessionKey& session);

  /// Reports a change to the observer. Call it before the change, while the view is still valid.
  void Report(const SessionView& session, SessionChange change) const {
    if (observer_ == nullptr) [[likely]]
      return;
    observer_->SessionChanged(sessions_.NamespaceOf(session).name, session.handle(), change);
  }

  /// Reports a login or password check of the session in `entry`, if it has a user.
  void ReportAuth(const Entry& entry, bool is_login, TimeMs time) const;
  /// The kActingAsMeta of the session in `entry`, if it has that item.
  [[nodiscard]] std::optional<std::string> ActingAs(const Entry& entry) const;
  /// Reports that the user of the session in `entry` has begun or ceased to impersonate somebody.
  ///   before  whom the user has impersonated so far, or "". It is nullopt for a new session, in
  ///           which a drop-in store marks the end of an impersonation with an empty item
  void ReportImpersonation(const Entry& entry, const std::optional<std::string>& before) const;
  /// Reports that `op` has set the kReconnectMeta of the user's session in `entry`, if it has.
  void ReportReconnect(const Entry& entry, const SessionMergeOp& op) const;
  void ReportEnd(const SessionView& session, const SessionEnding& ending) const;

  /// Reports a change of tokens to the change observer. `keys` holds their SessionKeys.
  void ReportTokens(std::string_view keys) const;

  SessionTable& sessions_;
  UserSessions& users_;
  QuotaLedger& quotas_;
  EventObserver* observer_ = nullptr;
  mutable const Actor* actor_ = nullptr;
  ChangeObserver* changes_ = nullptr;
  // Reused buffers.
  SessionDraft draft_;
  std::string value_;
};

}  // namespace cloakroom
