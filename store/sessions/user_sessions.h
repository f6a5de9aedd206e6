#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_place_op.h"
#include "store/sessions/many_sessions.h"
#include "store/sessions/session_table.h"
#include "store/sessions/user_index.h"

namespace cloakroom {

/// Queries sessions by user, and keeps a UserIndex consistent with a SessionTable. The index
/// has every session in memory that has a user and that no revocation covers. A session has the
/// flag kOrdered unless it is indexed in UserRefs.
class UserSessions {
 public:
  explicit UserSessions(SessionTable& sessions);

  // A user's live sessions in the shard's own slots. ManySessions states the costs.

  [[nodiscard]] size_t Count(const Namespace& ns, std::string_view user, TimeMs now) const;
  struct LiveSession : UserSession {
    const Entry* entry = nullptr;
  };
  /// Up to `limit` sessions, most recently seen first, starting after `after` if given.
  [[nodiscard]] std::vector<LiveSession> Newest(const Namespace& ns, std::string_view user,
                                                TimeMs now, const SeenSerial* after,
                                                size_t limit) const;
  /// Up to `limit` sessions, least recently seen first, without `except`.
  [[nodiscard]] std::vector<LiveSession> Oldest(const Namespace& ns, std::string_view user,
                                                TimeMs now, const SessionKey* except,
                                                size_t limit) const;
  [[nodiscard]] std::optional<SessionKey> FindHandle(const Namespace& ns, std::string_view user,
                                                     const SessionHandle& handle, TimeMs now) const;

  /// The indexed sessions with this handle, in any slot, including ended ones.
  [[nodiscard]] std::vector<SessionKey> KeysOfHandle(const Namespace& ns, std::string_view user,
                                                     const SessionHandle& handle) const;
  /// A user's ended sessions that are still in memory, in any slot. Omits ordered sessions
  /// whose history records would be displaced by newer ones.
  [[nodiscard]] std::set<SessionKey> DeadOf(const Namespace& ns, std::string_view user,
                                            TimeMs now) const;
  /// Whether a user has ordered sessions, including detached ones.
  [[nodiscard]] bool HasOrdered(const Namespace& ns, std::string_view user) const;

  /// When all of the user's sessions were last revoked. 0 if never, or no longer remembered.
  [[nodiscard]] TimeMs RevokedAt(const Namespace& ns, std::string_view user, TimeMs now) const;
  /// Approximate memory of the revocation times of all users in a namespace.
  [[nodiscard]] uint64_t RevocationBytes(const Namespace& ns) const {
    return index_->RevocationBytes(ns.id);
  }
  /// Visits some users of `slots` whose sessions were revoked, and returns the next cursor.
  uint64_t ScanRevoked(const SlotSet& slots, uint64_t cursor, TimeMs now,
                       FunctionRef<void(const UserRevokedOp& revoked)> visit) const;
  /// The op that ScanRevoked would report for one user. `at` is 0 if there is no revocation.
  [[nodiscard]] UserRevokedOp RevocationOf(const Namespace& ns, std::string_view user,
                                           TimeMs now) const;

  // For the other parts of a SessionSpace.

  [[nodiscard]] const UserIndex& index() const { return *index_; }
  [[nodiscard]] UserIndex& index() { return *index_; }
  /// A user's ordered sessions. nullptr if the user has few, or a namespace revocation covers
  /// them.
  [[nodiscard]] const ManySessions* ManyOf(const Namespace& ns, std::string_view user) const;
  /// Visits the sessions of a user with few, including ended ones. `visit` must not modify
  /// anything.
  void ForEachFew(const Namespace& ns, std::string_view user,
                  SessionTable::VisitSession visit) const;

  /// Adds a session that has a user. Returns false if the user has a session with the same
  /// handle or order, which ops never cause.
  [[nodiscard]] bool Add(const SessionKey& key, Entry& entry, const SessionView& session);
  /// Removes a session that has a user, and that was counted as `counted`.
  void Remove(const SessionKey& key, const SessionView& session, const CountedSession& counted);

  /// Detaches a user's ordered sessions, and keeps `revocation` until they are freed. O(1).
  ManySessions& SetAside(Namespace& ns, std::string_view user, const Revocation& revocation);
  /// Passes about `budget` detached sessions to `release`, which frees those that have ended.
  /// Returns false if work remains.
  bool SweepSetAside(size_t& budget, FunctionRef<void(const SessionKey&, Entry*)> release);
  [[nodiscard]] bool has_set_aside() const { return !set_aside_.empty(); }
  /// Approximate memory of the detached indexes. O(their users).
  [[nodiscard]] size_t SetAsideBytes() const;

  /// Ordered sessions that a revocation has detached from their user. Freed incrementally.
  struct Detached {
    uint32_t ns = 0;
    std::string user;
    uint64_t serial = 0;  // of the user's revocation; 0: a namespace revocation covers them
    std::unique_ptr<ManySessions> sessions;
  };
  struct Flushed {
    std::unique_ptr<UserIndex> index;
    std::deque<Detached> set_aside;  // their nodes are in the index
    /// Frees about `budget` users and sessions. Returns true when none is left.
    bool Drain(size_t budget);
  };
  /// Detaches and returns the whole index, leaving an empty one. O(1).
  [[nodiscard]] Flushed Flush();

  /// Emits the lines of SessionSpace::Describe that are about users. O(all).
  void Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;
  /// Rebuilds the index from the sessions and appends any differences to `wrong`. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

 private:
  /// Selects the live sessions in the shard's own slots.
  [[nodiscard]] SessionFilter LiveFilter(const Namespace& ns, std::string_view user,
                                         TimeMs now) const;
  /// The live sessions of a user who has few, in the shard's own slots.
  [[nodiscard]] std::vector<LiveSession> LiveFew(const Namespace& ns, std::string_view user,
                                                 TimeMs now) const;
  /// Moves a user's sessions to a ManySessions if they exceed kFewMax. Returns false if two
  /// have the same handle or order.
  [[nodiscard]] bool OrderMany(const Namespace& ns, std::string_view user);
  /// The users of all sessions in memory, with their namespaces. O(all).
  [[nodiscard]] std::set<std::pair<uint32_t, std::string>> Owners() const;

  SessionTable& sessions_;
  std::unique_ptr<UserIndex> index_;
  std::deque<Detached> set_aside_;
};

}  // namespace cloakroom
