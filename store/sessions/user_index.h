#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/user_refs.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/value/session_value.h"
#include "store/table/slab_heap.h"
#include "store/table/table.h"
#include "store/table/table_capture.h"

namespace cloakroom {

/// A session as its user's index stores it.
struct UserSession {
  TimeMs seen = 0;
  uint64_t serial = 0;
  SessionHandle handle;
  SessionKey key;
  TimeMs deadline = kDeadlineMax;

  [[nodiscard]] SeenSerial order() const { return {seen, serial}; }
};

class ManySessions;

/// Maps (namespace, user) to the user's sessions, and to when all of them were last revoked.
/// Everything except that revocation is derived from the sessions. Most users have no entry here,
/// but only pairs in UserRefs. A user with many sessions or a revocation has an entry. Its key is
/// the namespace's id (varint) and the user. Its deadline is the revocation's end. Its value is
///
///   flags u8 | revoked_at u48, if revoked | a pointer to ManySessions, if ordered
class UserIndex {
 public:
  /// The index orders the sessions of a user who has more than this. When only half as many are
  /// left, it stops.
  static constexpr size_t kFewMax = 32;

  explicit UserIndex(uint64_t hash_seed);
  ~UserIndex();
  UserIndex(const UserIndex&) = delete;
  UserIndex& operator=(const UserIndex&) = delete;

  struct User {
    TimeMs revoked_at = 0;               // 0: never, or too long ago
    TimeMs revoked_until = 0;            // the first moment without the revocation
    const ManySessions* many = nullptr;  // nullptr: the user has few sessions
  };
  [[nodiscard]] User Find(uint32_t ns, std::string_view user) const;

  /// The places of the sessions of a user who has few. A place may lead to another user's session.
  [[nodiscard]] std::vector<BriefPosition> Few(uint32_t ns, std::string_view user) const;
  /// Prefetch in two steps, as Table does, what Few, AddFew and RemoveFew read for users of `slot`.
  void PrefetchBucket(uint16_t slot) const { refs_.PrefetchBucket(slot); }
  void PrefetchEntry(uint16_t slot) const { refs_.PrefetchEntry(slot); }
  /// Adds a session of a user who has few. Returns how many the user has, or a little more.
  size_t AddFew(uint32_t ns, std::string_view user, const SessionKey& key);
  void RemoveFew(uint32_t ns, std::string_view user, const SessionKey& key);
  [[nodiscard]] size_t few() const { return refs_.size(); }
  [[nodiscard]] const UserRefs& refs() const { return refs_; }

  /// The users who have many sessions, by namespace, slot and UserRefs::OrderOf.
  using OrderedUser = std::tuple<uint32_t, uint16_t, uint32_t, std::string>;
  [[nodiscard]] const std::set<OrderedUser>& ordered_users() const { return ordered_users_; }

  /// Puts `sessions` in order, so that the user has many from now on. False: two of them have the
  /// same handle or order, and nothing has changed.
  ///   precondition  none of `sessions` is among the few
  [[nodiscard]] bool Order(uint32_t ns, std::string_view user,
                           const std::vector<UserSession>& sessions, uint64_t made_at);
  /// Makes ordered sessions few again if so few are left. Returns their keys, or none if nothing
  /// has changed.
  std::vector<SessionKey> Unorder(uint32_t ns, std::string_view user);
  /// Adds a session to the ordered ones of its user. False: one has the same handle or order.
  [[nodiscard]] bool AddOrdered(uint32_t ns, std::string_view user, const UserSession& session);
  /// Removes an ordered session. False: it is not there, because a revocation has set it aside.
  bool RemoveOrdered(uint32_t ns, std::string_view user, const SessionKey& key,
                     const SessionHandle& handle);
  /// Records the last use and the deadline of an ordered session.
  void SetTimes(uint32_t ns, std::string_view user, const SessionHandle& handle, TimeMs seen,
                TimeMs deadline);
  /// Updates ManySessions::counted for an ordered session that is added, changed or removed.
  void Recount(uint32_t ns, std::string_view user, const CountedSession& before,
               const CountedSession& after);
  /// Takes away the ordered sessions of a user in O(1). nullptr: the user has none. The caller must
  /// destroy them before the index.
  std::unique_ptr<ManySessions> Detach(uint32_t ns, std::string_view user);

  /// Stores a revocation: all sessions were revoked at `time`. It is remembered until `until`.
  void NoteRevoked(uint32_t ns, std::string_view user, TimeMs time, TimeMs until);

  /// Stores a revocation that another shard had, or forgets the one that is here if `time` is 0.
  void Remember(uint32_t ns, std::string_view user, TimeMs time, TimeMs until);

  /// About how much memory the revocations of a namespace take.
  [[nodiscard]] uint64_t RevocationBytes(uint32_t ns) const {
    return ns < revocation_bytes_.size() ? revocation_bytes_[ns] : 0;
  }

  /// Forgets the revocations that have ended by `now`. False: more are due.
  bool Sweep(TimeMs now, size_t budget);
  [[nodiscard]] TimeMs NextDue() const { return table_.NextDue(); }
  bool Compact(size_t budget);
  void MarkStablePages() { table_.MarkStablePages(); }
  /// Frees up to `budget` users of an index that was set aside. True: none is left. `take` gets the
  /// ordered sessions, because freeing those of one user may be too much for one slice.
  bool Drain(size_t budget, FunctionRef<void(std::unique_ptr<ManySessions>)> take);

  [[nodiscard]] Table::Memory memory() const;

  /// Captures the users who have a revocation or many sessions. ReadRevoked reads their entries.
  [[nodiscard]] std::unique_ptr<TableCapture> Capture(TableCapture::Sink& sink) {
    return std::make_unique<TableCapture>(table_, sink);
  }
  [[nodiscard]] bool captured() const { return table_.captured(); }
  struct RevokedUser {
    uint32_t ns = 0;
    std::string_view user;
    TimeMs revoked_at = 0;  // 0: none
    TimeMs revoked_until = 0;
  };
  [[nodiscard]] static RevokedUser ReadRevoked(const Entry& entry);
  /// Visits some entries of the users of `slots`, and returns the next cursor: see
  /// Table::ScanSlots.
  uint64_t ScanSlots(const SlotSet& slots, uint64_t cursor,
                     FunctionRef<void(const Entry&)> visit) const {
    return table_.ScanSlots(slots, false, 0, cursor, [&visit](Entry& entry) { visit(entry); });
  }

  /// Visits every user who has a revocation or many sessions, in no order. O(those).
  void ForEach(
      FunctionRef<void(uint32_t ns, std::string_view user, const User& sessions)> visit) const;

 private:
  [[nodiscard]] KeyRef Ref(uint32_t ns, std::string_view user) const;
  [[nodiscard]] static Position Locate(const void* seed, std::string_view key);
  [[nodiscard]] OrderedUser NameOf(uint32_t ns, std::string_view user) const;
  /// Writes the whole value of a user. Makes the entry if needed, and erases it if nothing is left.
  void Write(const KeyRef& key, Entry* entry, TimeMs revoked_at, ManySessions* many);

  uint64_t seed_;
  mutable std::string key_;  // the key of the newest Ref
  Table table_;
  UserRefs refs_;
  SlabHeap ordered_;            // the nodes of all ManySessions, including detached ones
  size_t histogram_bytes_ = 0;  // of all ManySessions
  std::set<OrderedUser> ordered_users_;
  std::vector<uint64_t> revocation_bytes_;  // by namespace
};

}  // namespace cloakroom
