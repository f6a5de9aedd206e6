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

/// Maps (namespace, user) to the user's sessions and the time of the user's last revocation.
/// Everything except that time is derived from the sessions. Most users have only pairs in
/// UserRefs. A user with a revocation or with many ("ordered") sessions has a table entry. Its
/// key is the namespace id (varint) and the user, its deadline is the revocation's expiry, and
/// its value is
///
///   flags u8 | revoked_at u48, if revoked | a pointer to ManySessions, if ordered
class UserIndex {
 public:
  /// A user's sessions move to a ManySessions above this count, and back at half of it.
  static constexpr size_t kFewMax = 32;

  explicit UserIndex(uint64_t hash_seed);
  ~UserIndex();
  UserIndex(const UserIndex&) = delete;
  UserIndex& operator=(const UserIndex&) = delete;

  struct User {
    TimeMs revoked_at = 0;               // 0: never, or too long ago
    TimeMs revoked_until = 0;            // when the revocation expires (exclusive)
    const ManySessions* many = nullptr;  // nullptr: the user has few sessions
  };
  [[nodiscard]] User Find(uint32_t ns, std::string_view user) const;

  /// The session positions of a user with few sessions. May include other users' sessions.
  [[nodiscard]] std::vector<BriefPosition> Few(uint32_t ns, std::string_view user) const;
  /// Prefetch the data that Few, AddFew and RemoveFew read for `slot`, in two steps like Table.
  void PrefetchBucket(uint16_t slot) const { refs_.PrefetchBucket(slot); }
  void PrefetchEntry(uint16_t slot) const { refs_.PrefetchEntry(slot); }
  /// Adds a session of a user with few. Returns the user's session count, or slightly more.
  size_t AddFew(uint32_t ns, std::string_view user, const SessionKey& key);
  void RemoveFew(uint32_t ns, std::string_view user, const SessionKey& key);
  [[nodiscard]] size_t few() const { return refs_.size(); }
  [[nodiscard]] const UserRefs& refs() const { return refs_; }

  /// The users who have many sessions, by namespace, slot and UserRefs::OrderOf.
  using OrderedUser = std::tuple<uint32_t, uint16_t, uint32_t, std::string>;
  [[nodiscard]] const std::set<OrderedUser>& ordered_users() const { return ordered_users_; }

  /// Creates the user's ManySessions from `sessions`. Returns false and changes nothing if two
  /// of them have the same handle or order.
  ///   precondition  none of `sessions` is in UserRefs
  [[nodiscard]] bool Order(uint32_t ns, std::string_view user,
                           const std::vector<UserSession>& sessions, uint64_t made_at);
  /// Moves a user's sessions back to UserRefs if few enough remain. Returns the moved keys.
  std::vector<SessionKey> Unorder(uint32_t ns, std::string_view user);
  /// Returns false if the user has a session with the same handle or order.
  [[nodiscard]] bool AddOrdered(uint32_t ns, std::string_view user, const UserSession& session);
  /// Returns false if the session is not indexed because a revocation has detached it.
  bool RemoveOrdered(uint32_t ns, std::string_view user, const SessionKey& key,
                     const SessionHandle& handle);
  void SetTimes(uint32_t ns, std::string_view user, const SessionHandle& handle, TimeMs seen,
                TimeMs deadline);
  /// Updates ManySessions::counted for an ordered session that is added, changed or removed.
  void Recount(uint32_t ns, std::string_view user, const CountedSession& before,
               const CountedSession& after);
  /// Detaches a user's ordered sessions in O(1), or returns nullptr if there are none. The
  /// caller must destroy them before the index.
  std::unique_ptr<ManySessions> Detach(uint32_t ns, std::string_view user);

  /// Records that all of the user's sessions were revoked at `time`. Kept until `until`.
  void RecordRevoked(uint32_t ns, std::string_view user, TimeMs time, TimeMs until);

  /// Stores a revocation from another shard, or erases the local one if `time` is 0.
  void Remember(uint32_t ns, std::string_view user, TimeMs time, TimeMs until);

  /// Approximate memory of a namespace's revocations.
  [[nodiscard]] uint64_t RevocationBytes(uint32_t ns) const {
    return ns < revocation_bytes_.size() ? revocation_bytes_[ns] : 0;
  }

  /// Erases the revocations that have expired by `now`. Returns false if more are due.
  bool Sweep(TimeMs now, size_t budget);
  [[nodiscard]] TimeMs NextDue() const { return table_.NextDue(); }
  bool Compact(size_t budget);
  /// See SessionSpace::RepackIndexes.
  void Repack();
  void MarkStablePages() { table_.MarkStablePages(); }
  /// Frees up to `budget` users of a flushed index. Returns true when none is left. Passes
  /// ordered sessions to `take`, because even one user's may be too many to free in one step.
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
  /// Visits some entries of users in `slots` and returns the next cursor. See Table::ScanSlots.
  uint64_t ScanSlots(const SlotSet& slots, uint64_t cursor,
                     FunctionRef<void(const Entry&)> visit) const {
    return table_.ScanSlots(slots, false, 0, cursor, [&visit](Entry& entry) { visit(entry); });
  }

  /// Visits every user who has a revocation or many sessions, in no order. O(such users).
  void ForEach(
      FunctionRef<void(uint32_t ns, std::string_view user, const User& sessions)> visit) const;

 private:
  [[nodiscard]] KeyRef Ref(uint32_t ns, std::string_view user) const;
  [[nodiscard]] static Position Locate(const void* seed, std::string_view key);
  [[nodiscard]] OrderedUser NameOf(uint32_t ns, std::string_view user) const;
  /// Writes a user's value. Creates the entry if needed, and erases it if the value is empty.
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
