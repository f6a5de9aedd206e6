#pragma once

#include <cstddef>
#include <cstdint>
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

/// Makes, changes and frees single sessions. Each change reaches the table, the user's index, the
/// counts and the observers together. The caller of a function that may end a session calls
/// SessionTable::EndSpentTokens afterwards.
class SessionWriter {
 public:
  SessionWriter(SessionTable& sessions, UserSessions& users, QuotaLedger& quotas)
      : sessions_(sessions), users_(users), quotas_(quotas) {}

  /// Sets the observer of session events. nullptr: none, which costs nothing.
  void set_observer(EventObserver* observer) { observer_ = observer; }
  /// Sets the observer of changed sessions. nullptr: none, which costs nothing.
  void set_change_observer(ChangeObserver* observer) { changes_ = observer; }

  /// Whether the observer wants LoginEvents. New ops must then carry the details of these.
  [[nodiscard]] bool reports_logins() const {
    return observer_ != nullptr && observer_->watches_logins();
  }
  void ReportLogin(const LoginEvent& event) const {
    if (reports_logins()) [[unlikely]]
      observer_->LoginChanged(event);
  }

  // Ops.
  void Put(const RecordHeader& header, const SessionPutOp& op);
  void Slide(const SessionSlideOp& op);
  void Merge(const SessionMergeOp& op);
  void End(TimeMs time, const SessionEndOp& op);
  void Rotate(const RecordHeader& header, const SessionRotateOp& op);
  void Logout(TimeMs time, const SessionLogoutOp& op);
  void Place(TimeMs time, const SessionPlaceOp& op);

  /// Frees the session in `entry`: updates counts, index and names, and leaves a tombstone until
  /// its time.
  void Free(const KeyRef& key, Entry* entry, const SessionEnding& ending, TimeMs now);
  /// Gives the newest serial to a session that a revocation spares.
  void Renumber(const SessionKey& key);
  /// Inserts and counts a session that is encoded already. AddToIndex must follow.
  Entry* Insert(const SessionKey& key, std::string_view value, TimeMs deadline);
  /// Adds a session to those of its user, or to the visitors. False: the user has a session with
  /// the same handle or order. Ops never lead to that.
  [[nodiscard]] bool AddToIndex(const SessionKey& key, Entry* entry);

 private:
  /// Frees what is dead at `key`. Returns the live session there, or nullptr.
  [[nodiscard]] Entry* ClearPlace(const SessionKey& key, TimeMs now);
  /// Writes `draft_` into `entry`, or into a new entry if that is nullptr, and sets its deadline.
  Entry* Store(const SessionKey& key, Entry* entry);
  /// Writes `value_`, whose head has `head_bytes`, into a compressed entry. Values that are the
  /// same stay compressed.
  Entry* OverwriteCompressed(const SessionKey& key, Entry* entry, size_t kept, size_t head_bytes);
  /// Writes `value_` into `entry`.
  Entry* Overwrite(const SessionKey& key, Entry* entry);
  /// Counts a session again after a change.
  void Recount(const Entry& entry, const SessionView& session, const CountedSession& before);
  /// Takes a session out of the counts and the indexes. False: a revocation covers it.
  bool Withdraw(const SessionKey& key, const Entry& entry, const SessionView& session);
  /// Adds an ended session to the history, if its namespace has one.
  void Remember(const SessionView& session, const SessionEnding& ending, TimeMs now);
  /// Ends the grace of all earlier tokens of the session at `key`, as each login does. None
  /// of them can end the session afterwards.
  void EndGraces(const SessionKey& key, const SessionView& session, TimeMs now);
  /// Calls `change` for each of `keys`, which are the spent tokens of a session.
  void ChangeSpent(std::string_view keys, FunctionRef<void(SpentToken&)> change);

  // Sessions that go from one shard to another.
  void PlaceSession(TimeMs time, const SessionPlaceOp& op);
  /// Erases what is at `key`, without a trace. Spent tokens of a session stay until `until`.
  void Vacate(const SessionKey& key, TimeMs time, TimeMs until);
  /// Erases the sessions that `op` describes and that are still here under an older token.
  void VacateTwins(TimeMs time, const SessionPlaceOp& op);
  /// Has a session forget one of its spent tokens.
  void RemoveSpent(const SessionKey& token, const SessionKey& session);

  /// Reports a change of a session to the observer. Call it before the change: the view must be
  /// valid.
  void Report(const SessionView& session, SessionChange change) const {
    if (observer_ == nullptr) [[likely]]
      return;
    observer_->SessionChanged(sessions_.NamespaceOf(session).name, session.handle(), change);
  }

  /// Reports a login or password check of the session in `entry`, if it has a user.
  void ReportAuth(const Entry& entry, bool is_login, TimeMs time) const;
  void ReportEnd(const SessionView& session, const SessionEnding& ending) const;

  /// Reports a change of tokens to the change observer. `keys` holds their SessionKeys.
  void ReportTokens(std::string_view keys) const;

  SessionTable& sessions_;
  UserSessions& users_;
  QuotaLedger& quotas_;
  EventObserver* observer_ = nullptr;
  ChangeObserver* changes_ = nullptr;
  // Buffers, kept for their memory.
  SessionDraft draft_;
  std::string value_;
};

}  // namespace cloakroom
