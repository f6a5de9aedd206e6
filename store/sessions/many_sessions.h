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

/// Indexes the sessions of a user who has many, by handle and by last use. Above 1024 sessions it
/// also indexes deadlines, so queries stay cheap when millions are expired but not yet freed. A
/// change is O(log n). It uses B-trees because a million sessions are scattered over memory.
class ManySessions {
 public:
  /// `made_at` is the current serial. A later namespace revocation covers all sessions in this
  /// index, so the caller must detach it and create a new one before adding another session.
  /// `heap` stores the nodes and `histogram_bytes` counts the other memory. Both must outlive
  /// this object.
  ManySessions(SlabHeap& heap, size_t& histogram_bytes, uint64_t made_at);
  ~ManySessions();
  ManySessions(const ManySessions&) = delete;
  ManySessions& operator=(const ManySessions&) = delete;
  [[nodiscard]] uint64_t made_at() const { return made_at_; }

  /// Returns false if a session with the same handle or order exists.
  [[nodiscard]] bool Add(const UserSession& session);
  [[nodiscard]] bool Remove(const SessionHandle& handle);
  void SetTimes(const SessionHandle& handle, TimeMs seen, TimeMs deadline);
  [[nodiscard]] const SessionKey* Find(const SessionHandle& handle) const;
  /// Return an arbitrary session. TakeAny also removes it. Precondition: not empty.
  [[nodiscard]] UserSession Any() const;
  SessionKey TakeAny();
  [[nodiscard]] size_t size() const;
  /// O(slots). If the filter includes only some of the sessions' slots, O(expired sessions +
  /// slots).
  [[nodiscard]] size_t Count(const SessionFilter& filter) const;
  /// These sessions' contribution to the namespace's counts, until a revocation covers them.
  /// The caller keeps it up to date.
  [[nodiscard]] DeadlineCounts& counted() { return counted_; }
  [[nodiscard]] const DeadlineCounts& counted() const { return counted_; }

  /// Visit sessions in order of last use while `visit` returns true. NewestFirst resumes after the
  /// position `after`, if given. Filtered-out sessions are skipped about a hundred at a time.
  void NewestFirst(const SeenSerial* after, const SessionFilter& filter,
                   FunctionRef<bool(const UserSession&)> visit) const;
  void OldestFirst(const SessionFilter& filter, FunctionRef<bool(const UserSession&)> visit) const;

  /// Visits sessions in handle order, starting at `from`, while `visit` returns true.
  void ByHandle(const SessionHandle& from,
                FunctionRef<bool(const SessionHandle&, const SessionKey&)> visit) const;

  using VisitKey = FunctionRef<void(const SessionKey&)>;
  /// Visits the last `count` sessions, by EndedSession::order, that have expired by `time`.
  void LastExpired(TimeMs time, size_t count, VisitKey visit) const;
  /// Visits the last `count` sessions, by EndedSession::order, that a revocation at `time`
  /// ends. Returns the number visited. O(sqrt(count * n)) at worst.
  size_t LastRevoked(TimeMs time, size_t count, VisitKey visit) const;

  /// See SessionSpace::RepackIndexes.
  void Repack();
  /// Approximate memory of the indexes.
  [[nodiscard]] size_t memory_bytes() const;

 private:
  struct Trees;

  uint64_t made_at_;
  DeadlineCounts counted_;
  std::unique_ptr<Trees> trees_;
};

}  // namespace cloakroom
