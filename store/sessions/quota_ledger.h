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
#include "store/sessions/deadline_counts.h"
#include "store/sessions/many_sessions.h"
#include "store/sessions/session_table.h"
#include "store/sessions/value/session_counts.h"
#include "store/sessions/visitor_order.h"

namespace cloakroom {

/// Keeps what the quota of a namespace needs to know: its counts, and its least recently used
/// visitors (anonymous sessions). After the shard's slots have changed, it recounts the sessions of
/// the slots concerned. That and the search for visitors are subject to SessionTable::work.
class QuotaLedger {
 public:
  explicit QuotaLedger(SessionTable& sessions) : sessions_(sessions) {}

  /// Whether any policy has a quota. O(namespaces).
  [[nodiscard]] bool any() const;
  /// The part of a quota that this shard keeps: that of its slots, rounded up.
  [[nodiscard]] SessionQuota PartOf(const SessionQuota& quota) const;
  /// The live sessions of one namespace, or of all (nullptr), in any slot. Reads no session.
  [[nodiscard]] SessionCounts CountsOf(const Namespace* ns, TimeMs now) const;
  /// The part of CountsOf that is in slots of other shards.
  [[nodiscard]] SessionCounts ForeignCountsOf(const Namespace* ns, TimeMs now) const;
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
  /// Updates the counts for a session that is added, changed or removed.
  void Replace(const SessionView& session, const CountedSession& before,
               const CountedSession& after);
  /// Take out the sessions that a new revocation covers: some of a namespace, or all.
  void UncountCovered(Namespace& ns, ManySessions& covered);
  void UncountAll(Namespace& ns);
  /// Subtracts the histograms of revoked users from their namespaces. False: more is left.
  bool DrainCovered(size_t& budget);

  /// Keep the order of visitors up to date. The session is anonymous.
  void AddVisitor(const SessionView& session) const;
  void RemoveVisitor(const SessionView& session);
  /// Looks for visitors that are older than the quota of their namespace. False: more is left.
  bool FindVisitors(size_t& budget) const;
  /// About how much memory the histograms and the order of visitors take. O(1).
  [[nodiscard]] size_t bytes() const { return histogram_bytes_ + visitors_->bytes(); }
  /// Clears the histograms, hands over all visitors, and goes on with none.
  [[nodiscard]] std::unique_ptr<VisitorOrder> Flush();

  /// Adds to `wrong` how the ledger differs from one that is built from the sessions. O(all).
  void AddInconsistencies(std::vector<std::string>& wrong) const;

 private:
  /// The own slots by which `foreign` is counted. A recount changes them from `from` to
  /// `to`, in the order of Position::Prefix.
  struct CountedSlots {
    SlotSet from = ~SlotSet();
    SlotSet to = from;
    uint64_t boundary = 0;                       // `to` holds below this prefix
    std::map<uint32_t, DeadlineCounts> foreign;  // the sessions in other slots, by namespace
  };
  [[nodiscard]] bool CountsAsForeign(const SessionView& session) const;
  /// Brings `counted_` up to date with the shard's slots, as far as the limit allows.
  void NoteSlots() const;
  void BeginRecount(const SlotSet& own) const;
  /// False: the limit is exceeded.
  bool ContinueRecount() const;
  [[nodiscard]] DeadlineCounts& ForeignOf(uint32_t ns) const;

  SessionTable& sessions_;
  mutable size_t histogram_bytes_ = 0;
  // Both are by namespace id. `deadlines_` less `covered_` has the sessions of Namespace::counts.
  std::deque<DeadlineCounts> deadlines_;
  std::multimap<uint32_t, DeadlineCounts> covered_;
  // None of this is state, so readers may change it.
  std::unique_ptr<VisitorOrder> visitors_ = std::make_unique<VisitorOrder>();
  mutable std::optional<uint64_t> visitor_cursor_;  // of FindVisitors; no value: all are found
  mutable std::unique_ptr<CountedSlots> counted_;   // nullptr: foreign sessions are not counted
  mutable SlotSet part_slots_;                      // the own slots at the last PartOf
  mutable uint64_t part_slot_count_ = 0;
  mutable const Namespace* crowded_ = nullptr;
  mutable TimeMs crowded_until_ = 0;
};

}  // namespace cloakroom
