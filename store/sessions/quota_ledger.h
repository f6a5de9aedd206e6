#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/op/session_key.h"
#include "store/op/session_op.h"
#include "store/op/session_policy.h"
#include "store/sessions/anonymous_order.h"
#include "store/sessions/deadline_counts.h"
#include "store/sessions/many_sessions.h"
#include "store/sessions/session_table.h"
#include "store/sessions/value/session_counts.h"

namespace cloakroom {

class UnusedSessions;

/// Tracks what namespace quotas need: session counts, and the least recently used anonymous
/// sessions. When the shard's slots change, it recounts the sessions in the affected slots.
/// Recounts and searches for anonymous sessions are bounded by SessionTable::work.
class QuotaLedger {
 public:
  explicit QuotaLedger(SessionTable& sessions);
  ~QuotaLedger();

  /// Whether any policy has a quota. O(namespaces).
  [[nodiscard]] bool any() const;
  /// This shard's share of a quota, in proportion to its slots and rounded up.
  [[nodiscard]] SessionQuota PartOf(const SessionQuota& quota) const;
  /// The live sessions of one namespace, or of all (nullptr), in any slot. Reads no session.
  [[nodiscard]] SessionCounts CountsOf(const Namespace* ns, TimeMs now) const;
  /// The part of CountsOf that is in slots of other shards.
  [[nodiscard]] SessionCounts ForeignCountsOf(const Namespace* ns, TimeMs now) const;
  /// Visits the live anonymous sessions in open slots while `visit` returns true, least recently
  /// used first. O(log n) each. Precondition: the namespace has a quota.
  void OldestAnonymous(const Namespace& ns, TimeMs now,
                       FunctionRef<bool(const SessionKey&)> visit) const;
  /// Records that a namespace has reached its quota.
  void RecordCrowded(const Namespace& ns, TimeMs now) const;
  /// The namespace last passed to RecordCrowded, or nullptr if that was over a minute ago.
  [[nodiscard]] const Namespace* Crowded(TimeMs now) const;
  /// The sessions that a full server evicts by default. They are local, so readers may search.
  [[nodiscard]] UnusedSessions& unused() const { return *unused_; }

  // For the other parts of a SessionSpace.

  /// Sets a policy. If it introduces a quota, schedules the scan of FindAnonymous.
  void SetPolicy(const SessionPolicyOp& op, TimeMs time);
  /// Updates the counts for a session that is added, changed or removed.
  void Replace(const SessionView& session, const CountedSession& before,
               const CountedSession& after);
  /// The part of Replace that suffices if only the deadline changes.
  void Reschedule(uint32_t ns, const SessionKey& key, const CountedSession& before,
                  const CountedSession& after);
  /// Subtract the sessions that a new revocation covers: one user's, or the whole namespace's.
  void UncountCovered(Namespace& ns, ManySessions& covered);
  void UncountAll(Namespace& ns);
  /// Subtracts revoked users' histograms from their namespaces'. Returns false if work remains.
  bool DrainCovered(size_t& budget);

  /// Maintain the LRU order of anonymous sessions. `session` must be anonymous.
  void AddAnonymous(const SessionView& session) const;
  void RemoveAnonymous(const SessionView& session);
  /// Indexes anonymous sessions that predate their quota. Returns false if work remains.
  bool FindAnonymous(size_t& budget) const;
  /// See SessionSpace::RepackIndexes.
  void Repack() { anonymous_order_->Repack(); }
  /// Approximate memory of the histograms and the orders of anonymous sessions. O(1).
  [[nodiscard]] size_t bytes() const;
  /// Resets the ledger, and returns the old LRU order for incremental freeing.
  [[nodiscard]] std::unique_ptr<AnonymousOrder> Flush();

  /// Rebuilds the counts from the sessions and appends any differences to `wrong`. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

 private:
  /// The owned slots on which `foreign` is based. A recount moves them from `from` to `to`, in
  /// the order of Position::Prefix.
  struct CountedSlots {
    SlotSet from = ~SlotSet();
    SlotSet to = from;
    uint64_t boundary = 0;                       // `to` applies below this prefix
    std::map<uint32_t, DeadlineCounts> foreign;  // the sessions in other slots, by namespace
  };
  [[nodiscard]] bool CountsAsForeign(const SessionKey& key) const;
  /// Brings `counted_` up to date with the shard's slots, within the work limit.
  void RecordSlots() const;
  void BeginRecount(const SlotSet& own) const;
  /// Returns false if the work limit is exceeded.
  bool ContinueRecount() const;
  [[nodiscard]] DeadlineCounts& ForeignOf(uint32_t ns) const;

  SessionTable& sessions_;
  mutable size_t histogram_bytes_ = 0;
  // Both are indexed by namespace id. `deadlines_` minus `covered_` equals Namespace::counts.
  std::deque<DeadlineCounts> deadlines_;
  std::multimap<uint32_t, DeadlineCounts> covered_;
  // Local bookkeeping, which readers may modify.
  std::unique_ptr<AnonymousOrder> anonymous_order_ = std::make_unique<AnonymousOrder>();
  std::unique_ptr<UnusedSessions> unused_;
  mutable std::optional<uint64_t> anonymous_cursor_;  // of FindAnonymous; nullopt: scan complete
  mutable std::unique_ptr<CountedSlots> counted_;     // nullptr: foreign sessions are not counted
  mutable SlotSet part_slots_;                        // the own slots at the last PartOf
  mutable uint64_t part_slot_count_ = 0;
  mutable const Namespace* crowded_ = nullptr;
  mutable TimeMs crowded_until_ = 0;
};

}  // namespace cloakroom
