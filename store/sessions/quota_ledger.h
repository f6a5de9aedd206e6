#pragma once

#include <cstddef>
#include <cstdint>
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
#include "store/sessions/many_sessions.h"
#include "store/sessions/session_counts.h"
#include "store/sessions/session_table.h"
#include "store/sessions/visitor_order.h"

namespace cloakroom {

/// Keeps what the quota of a namespace needs to know: its counts, and its least recently used
/// visitors (anonymous sessions). After the shard's slots have changed, it recounts the sessions of
/// the slots concerned. That and the other reads of a backlog are subject to SessionTable::work.
class QuotaLedger {
 public:
  explicit QuotaLedger(SessionTable& sessions) : sessions_(sessions) {}

  /// Whether any policy has a quota. O(namespaces).
  [[nodiscard]] bool any() const;
  /// The part of a quota that this shard keeps: that of its slots, rounded up.
  [[nodiscard]] SessionQuota PartOf(const SessionQuota& quota) const;
  /// The sessions in the shard's own slots, with those that have expired and are not freed. O(1)
  /// for one namespace. nullptr: of all.
  [[nodiscard]] SessionCounts StoredCountsOf(const Namespace* ns) const;
  /// As SessionSpace::OwnCountsOf, in O(1 + entries that have expired and are not freed yet). If
  /// there are thousands of those, it pays for them once a second, and counts what has expired
  /// since.
  [[nodiscard]] SessionCounts LiveCountsOf(const Namespace& ns, TimeMs now) const;
  /// Visits the live anonymous sessions in open slots while `visit` returns true, least recently
  /// used first. O(log n) each. Precondition: the namespace has a quota.
  void OldestVisitors(const Namespace& ns, TimeMs now,
                      FunctionRef<bool(const SessionKey&)> visit) const;
  /// Notes that a namespace wants more than its quota.
  void NoteCrowded(const Namespace& ns, TimeMs now) const;
  /// The namespace that was noted last, if that was lately. Otherwise nullptr.
  [[nodiscard]] const Namespace* Crowded(TimeMs now) const;

  // For the other parts of a SessionSpace.

  /// Sets a policy. If it brings a quota, FindVisitors has work.
  void SetPolicy(const SessionPolicyOp& op, TimeMs time);
  /// Add a session to the counts of its namespace, or take it out. Return its bytes, or 0 if a
  /// revocation covers it: such a session is not counted.
  uint64_t Count(const Entry& entry, const SessionView& session);
  uint64_t Uncount(const Entry& entry, const SessionView& session);
  /// Take out the sessions that a new revocation covers: some of a namespace, or all.
  void UncountCovered(Namespace& ns, const ManySessions& covered);
  static void UncountAll(Namespace& ns);

  /// Keep the order of visitors up to date. The session is anonymous.
  void AddVisitor(const SessionView& session) const;
  void RemoveVisitor(const SessionView& session);
  /// Looks for visitors that are older than the quota of their namespace. False: more is left.
  bool FindVisitors(size_t& budget) const;
  /// About how much memory the order of visitors takes. O(1).
  [[nodiscard]] size_t bytes() const { return visitors_->bytes(); }
  /// Hands over all visitors, and goes on with none. O(1).
  [[nodiscard]] std::unique_ptr<VisitorOrder> Flush();

  /// Adds to `wrong` how the ledger differs from one that is built from the sessions. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

 private:
  /// The own slots by which QuotaNotes::foreign is counted. A recount changes them from `from` to
  /// `to`, in the order of Position::Prefix.
  struct CountedSlots {
    SlotSet from = ~SlotSet();
    SlotSet to = from;
    uint64_t boundary = 0;  // `to` holds below this prefix
  };
  [[nodiscard]] bool CountsAsForeign(const SessionView& session) const;
  /// Brings QuotaNotes::foreign up to date with the shard's slots, as far as the limit allows.
  void NoteSlots() const;
  void BeginRecount(const SlotSet& own) const;
  /// False: the limit is exceeded.
  bool ContinueRecount() const;
  /// Counts the sessions of `ns` that have expired and are not freed yet.
  void NoteDue(const Namespace& ns, TimeMs now) const;

  SessionTable& sessions_;
  // None of this is state, so readers may change it.
  std::unique_ptr<VisitorOrder> visitors_ = std::make_unique<VisitorOrder>();
  mutable std::optional<uint64_t> visitor_cursor_;  // of FindVisitors; no value: all are found
  mutable std::unique_ptr<CountedSlots> counted_;   // nullptr: QuotaNotes::foreign is not kept
  mutable SlotSet part_slots_;                      // the own slots at the last PartOf
  mutable uint64_t part_slot_count_ = 0;
  mutable const Namespace* crowded_ = nullptr;
  mutable TimeMs crowded_until_ = 0;
};

}  // namespace cloakroom
