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

/// The sessions of each user. Keeps a UserIndex in agreement with a SessionTable: the index has
/// every session in memory that has a user and that no revocation covers, and a session has the
/// flag kOrdered unless it is among its user's few.
class UserSessions {
 public:
  explicit UserSessions(SessionTable& sessions);

  // A user's live sessions in the shard's own slots. ManySessions states the costs.

  [[nodiscard]] size_t Count(const Namespace& ns, std::string_view user, TimeMs now) const;
  struct LiveSession : UserSession {
    const Entry* entry = nullptr;
  };
  /// Up to `limit` sessions, last seen first, beginning after `after` (nullptr: from the first).
  [[nodiscard]] std::vector<LiveSession> Newest(const Namespace& ns, std::string_view user,
                                                TimeMs now, const SeenSerial* after,
                                                size_t limit) const;
  /// Up to `limit` sessions, least recently seen first, without `except`.
  [[nodiscard]] std::vector<LiveSession> Oldest(const Namespace& ns, std::string_view user,
                                                TimeMs now, const SessionKey* except,
                                                size_t limit) const;
  [[nodiscard]] std::optional<SessionKey> FindHandle(const Namespace& ns, std::string_view user,
                                                     const SessionHandle& handle, TimeMs now) const;

  /// The indexed sessions with this handle, dead or alive, in any slot.
  [[nodiscard]] std::vector<SessionKey> KeysOfHandle(const Namespace& ns, std::string_view user,
                                                     const SessionHandle& handle) const;
  /// Sessions of a user that have ended and are still in memory, in any slot. Of ordered sessions,
  /// it leaves out those whose records would be displaced by newer ones.
  [[nodiscard]] std::set<SessionKey> DeadOf(const Namespace& ns, std::string_view user,
                                            TimeMs now) const;
  /// Whether a user has ordered sessions, including those that were set aside.
  [[nodiscard]] bool HasOrdered(const Namespace& ns, std::string_view user) const;

  /// When all sessions of the user were last revoked. 0: never, or longer ago than is kept.
  [[nodiscard]] TimeMs RevokedAt(const Namespace& ns, std::string_view user, TimeMs now) const;
  /// About how much memory the times of RevokedAt take for all users of a namespace.
  [[nodiscard]] uint64_t RevocationBytes(const Namespace& ns) const {
    return index_->RevocationBytes(ns.id);
  }
  /// Visits some users of `slots` whose sessions were revoked, and returns the next cursor.
  uint64_t ScanRevoked(const SlotSet& slots, uint64_t cursor, TimeMs now,
                       FunctionRef<void(const UserRevokedOp& revoked)> visit) const;
  /// What ScanRevoked says of one user. `at` is 0 if there is nothing to say.
  [[nodiscard]] UserRevokedOp RevocationOf(const Namespace& ns, std::string_view user,
                                           TimeMs now) const;

  // For the other parts of a SessionSpace.

  [[nodiscard]] const UserIndex& index() const { return *index_; }
  [[nodiscard]] UserIndex& index() { return *index_; }
  /// The ordered sessions of a user. nullptr: the user has few, or a revocation of the namespace
  /// covers the ordered ones.
  [[nodiscard]] const ManySessions* ManyOf(const Namespace& ns, std::string_view user) const;
  /// Visits the sessions of a user who has few, including dead and covered ones. `visit` must not
  /// change anything.
  void ForEachFew(const Namespace& ns, std::string_view user,
                  SessionTable::VisitSession visit) const;

  /// Adds the session in `entry`, which has a user. False: the user has a session with the same
  /// handle or order. Ops never lead to that.
  [[nodiscard]] bool Add(const SessionKey& key, Entry& entry, const SessionView& session);
  /// Removes a session that has a user, and that was counted as `counted`.
  void Remove(const SessionKey& key, const SessionView& session, const CountedSession& counted);

  /// Takes the ordered sessions from a user, and has `revocation` stand until they are freed. O(1).
  ManySessions& SetAside(Namespace& ns, std::string_view user, const Revocation& revocation);
  /// Hands about `budget` sessions that were set aside to `release`, which frees those that have
  /// ended. False: more is left.
  bool SweepSetAside(size_t& budget, FunctionRef<void(const SessionKey&, Entry*)> release);
  [[nodiscard]] bool has_set_aside() const { return !set_aside_.empty(); }
  /// About how much memory the orders take that were set aside. O(their users).
  [[nodiscard]] size_t SetAsideBytes() const;

  /// Ordered sessions that a revocation has taken from their user. They are freed in slices.
  struct Detached {
    uint32_t ns = 0;
    std::string user;
    uint64_t serial = 0;  // of the user's revocation; 0: one of the namespace covers them
    std::unique_ptr<ManySessions> sessions;
  };
  struct Flushed {
    std::unique_ptr<UserIndex> index;
    std::deque<Detached> set_aside;  // their nodes are in the index
    /// Frees about `budget` users and sessions. True: none is left.
    bool Drain(size_t budget);
  };
  /// Hands over all users, and goes on with none. O(1).
  [[nodiscard]] Flushed Flush();

  /// Emits the lines of SessionSpace::Describe that are about users. O(all).
  void Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;
  /// Adds to `wrong` how the index differs from one that is built from the sessions. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

 private:
  /// Selects the live sessions in the shard's own slots.
  [[nodiscard]] SessionFilter LiveFilter(const Namespace& ns, std::string_view user,
                                         TimeMs now) const;
  /// The live sessions of a user who has few, in the shard's own slots.
  [[nodiscard]] std::vector<LiveSession> LiveFew(const Namespace& ns, std::string_view user,
                                                 TimeMs now) const;
  /// Puts the sessions of a user in order if they are no longer few. False: two have the same
  /// handle or order.
  [[nodiscard]] bool OrderMany(const Namespace& ns, std::string_view user);
  /// The users of all sessions in memory, with their namespaces. O(all).
  [[nodiscard]] std::set<std::pair<uint32_t, std::string>> Owners() const;

  SessionTable& sessions_;
  std::unique_ptr<UserIndex> index_;
  std::deque<Detached> set_aside_;
};

}  // namespace cloakroom
