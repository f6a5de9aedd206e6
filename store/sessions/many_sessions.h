#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/sessions/deadline_counts.h"
#include "store/sessions/user_index.h"
#include "store/table/slab_heap.h"

namespace cloakroom {

/// Selects sessions. The default selects all.
struct SessionFilter {
  TimeMs live_at = 0;              // only those with a later deadline
  const SlotSet* slots = nullptr;  // only those in these slots

  [[nodiscard]] bool Has(uint32_t slot) const { return slots == nullptr || (*slots)[slot]; }
};

/// The sessions of a user who has many, by handle and by last use. More than 1024 are also indexed
/// by deadline, so that queries stay cheap when millions have expired and are not freed yet. A
/// change is O(log n). B-trees are used because a million sessions are scattered over memory.
class ManySessions {
 public:
  /// `made_at` is the newest serial at this moment. A later revocation of the namespace covers all
  /// sessions in here. Whoever adds a session after such a revocation must set this object aside
  /// and make a new one. `heap` stores the nodes, and `histogram_bytes` counts the other memory.
  /// Both must outlive this object.
  ManySessions(SlabHeap& heap, size_t& histogram_bytes, uint64_t made_at);
  ~ManySessions();
  ManySessions(const ManySessions&) = delete;
  ManySessions& operator=(const ManySessions&) = delete;
  [[nodiscard]] uint64_t made_at() const { return made_at_; }

  /// Adds a session. False: there is one with the same handle or order.
  [[nodiscard]] bool Add(const UserSession& session);
  [[nodiscard]] bool Remove(const SessionHandle& handle);
  /// Records a session's last use and its deadline.
  void SetTimes(const SessionHandle& handle, TimeMs seen, TimeMs deadline);
  [[nodiscard]] const SessionKey* Find(const SessionHandle& handle) const;
  /// Return any session. TakeAny also removes it. Precondition: not empty.
  [[nodiscard]] UserSession Any() const;
  SessionKey TakeAny();
  [[nodiscard]] size_t size() const;
  /// O(slots). If the filter has only some of the sessions' slots, O(expired sessions + slots).
  [[nodiscard]] size_t Count(const SessionFilter& filter) const;
  /// What the sessions count for in their namespace, until a revocation covers them. The caller
  /// keeps this up to date.
  [[nodiscard]] DeadlineCounts& counted() { return counted_; }
  [[nodiscard]] const DeadlineCounts& counted() const { return counted_; }

  /// Visit sessions while `visit` returns true: from the last seen on, or from the least recently
  /// seen on. `after` is where NewestFirst continues: it skips that session and those before it in
  /// its order. Sessions that the filter excludes are skipped about a hundred at a time.
  void NewestFirst(const SeenSerial* after, const SessionFilter& filter,
                   FunctionRef<bool(const UserSession&)> visit) const;
  void OldestFirst(const SessionFilter& filter, FunctionRef<bool(const UserSession&)> visit) const;

  /// Visits sessions in the order of their handles, beginning at `from`, while `visit` returns
  /// true.
  void ByHandle(const SessionHandle& from,
                FunctionRef<bool(const SessionHandle&, const SessionKey&)> visit) const;

  using VisitKey = FunctionRef<void(const SessionKey&)>;
  /// Of the sessions that have expired by `time`, visits the last `count` by EndedSession::order.
  void LastExpired(TimeMs time, size_t count, VisitKey visit) const;
  /// Of the sessions that a revocation at `time` ends, visits the last `count` by
  /// EndedSession::order. Returns how many it has visited. O(sqrt(count * n)) at worst.
  size_t LastRevoked(TimeMs time, size_t count, VisitKey visit) const;

  /// About how much memory the indexes take.
  [[nodiscard]] size_t memory_bytes() const;

 private:
  struct Trees;

  uint64_t made_at_;
  DeadlineCounts counted_;
  std::unique_ptr<Trees> trees_;
};

}  // namespace cloakroom
