#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/random_bits.h"
#include "store/base/time.h"
#include "store/op/op.h"
#include "store/op/op_reader.h"
#include "store/sessions/quota_ledger.h"
#include "store/sessions/session_revoker.h"
#include "store/sessions/session_table.h"
#include "store/sessions/session_writer.h"
#include "store/sessions/user_sessions.h"
#include "store/table/memory_budget.h"
#include "store/table/table.h"

namespace cloakroom {

/// The sessions of a shard: a SessionTable with what is derived from it, and the ops that change
/// both. Only Keyspace calls the mutators; all others get a const reference.
class SessionSpace final : public SessionTable {
 public:
  /// `compressed_values` outlives the space. nullptr: no session is ever compressed.
  explicit SessionSpace(uint64_t seed, CompressedValues* compressed_values = nullptr);
  ~SessionSpace();

  [[nodiscard]] const UserSessions& users() const { return users_; }
  [[nodiscard]] UserSessions& users() { return users_; }
  [[nodiscard]] const QuotaLedger& quotas() const { return quotas_; }
  [[nodiscard]] SessionWriter& writer() { return writer_; }
  [[nodiscard]] const SessionWriter& writer() const { return writer_; }

  /// Applies one op of a kind from kSessionFirst up.
  void Apply(const RecordHeader& header, const Op& op);
  /// Ends every session. Policies stay. O(namespaces): Sweep frees the memory.
  void FlushAll();
  /// The namespaces with which `entries` is read: the present table, or one that was flushed while
  /// it was captured.
  [[nodiscard]] const Namespaces& NamespacesOf(const Table& entries) const;

  // Freeing, and memory.

  /// Frees what is dead at `now`, in about `budget` units of work. False: more is left.
  bool Sweep(TimeMs now, size_t budget);
  /// Whether a revocation of many sessions has left some that are not freed yet.
  [[nodiscard]] bool IsFreeingRevoked() const { return revoker_.busy(); }
  /// See Keyspace::MarkStablePages.
  void MarkStablePages();
  /// The earliest deadline, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const;
  [[nodiscard]] Table::Memory memory() const;
  /// The parts of that memory, without flushed sessions that are not freed yet.
  struct Parts {
    Table::Memory sessions;
    Table::Memory user_index;
    size_t dictionary_bytes = 0;  // namespaces, names of fields, shapes
  };
  [[nodiscard]] Parts MemoryParts() const;
  /// Memory of the tables, without the dictionaries of namespaces. O(1 + flushed spaces and revoked
  /// users whose sessions are not freed yet).
  [[nodiscard]] MemoryUse Use() const;

  // Anonymous sessions, those without a user, for eviction.

  /// How many are in memory, including some that are dead. O(namespaces).
  [[nodiscard]] size_t StoredAnonymous() const;
  using VisitAnonymous = FunctionRef<void(const Entry&, TimeMs last_use)>;
  /// Visits about `count` random live anonymous sessions. False: there are too few to find so many.
  bool DrawAnonymous(TimeMs now, size_t count, DrawBits draw, VisitAnonymous visit) const;
  /// Visits the live anonymous sessions in the next buckets after `cursor` and advances it. A walk
  /// begins and ends at 0.
  ///   steps    how many buckets at most
  ///   returns  how many buckets were visited
  size_t WalkAnonymous(TimeMs now, size_t steps, uint64_t& cursor, VisitAnonymous visit) const;

  // Statistics.

  /// The live sessions of one namespace, or of all (nullptr).
  [[nodiscard]] SessionCounts CountsOf(const Namespace* ns, TimeMs now) const {
    return quotas_.CountsOf(ns, now);
  }
  /// As CountsOf, without the sessions that are on their way between shards and belong to the
  /// other. Subject to work().
  [[nodiscard]] SessionCounts OwnCountsOf(const Namespace* ns, TimeMs now) const;
  /// The counters of one namespace, or of all (nullptr).
  [[nodiscard]] SessionCounters CountersOf(const Namespace* ns) const;
  struct CountedNamespace {
    const Namespace* ns = nullptr;
    SessionCounts counts;
  };
  /// The first `limit` namespaces by name, including those that have no session any more.
  [[nodiscard]] std::vector<CountedNamespace> CountByName(TimeMs now, size_t limit) const;
  [[nodiscard]] size_t NamespaceCount() const { return namespaces().size(); }
  /// Counts the use of a spent token. Counters are no state, so that readers may change them.
  void CountReuse(const Namespace& ns) const { ++ns.counters.reuse; }

  // For tests.

  /// Emits the state as of `now`, one line a fact, in no order. Two spaces that have applied the
  /// same ops emit the same lines, however much each has freed. O(all).
  void Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;
  /// How the index of users and the counts differ from what is built from the sessions. O(all).
  [[nodiscard]] std::vector<std::string> Inconsistencies() const;

 private:
  /// What FlushAll has taken from the parts. It is freed in slices.
  struct FlushedSpace {
    Flushed sessions;
    UserSessions::Flushed users;
    std::unique_ptr<VisitorOrder> visitors;
    [[nodiscard]] bool captured() const {
      return sessions.table->captured() || users.index->captured() || sessions.history->captured();
    }
  };
  bool SweepFlushed(size_t& budget);
  /// Frees about `budget` entries that are due. False: more are due.
  bool FreeDue(TimeMs now, size_t budget);

  // Roles differ in which ended sessions they have freed, and so in the records that they have. An
  // op that changes records first frees the sessions that would add to them, or adds a cut.

  void ApplyToHistory(TimeMs time, const Op& op);
  void Place(TimeMs time, const SessionPlaceOp& op);
  void SetPolicy(TimeMs time, const SessionPolicyOp& op);
  void FreeDeadOf(std::string_view ns, std::string_view user, TimeMs now);
  void DescribeHistory(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;

  UserSessions users_{*this};
  QuotaLedger quotas_{*this};
  SessionWriter writer_{*this, users_, quotas_};
  SessionRevoker revoker_{*this, users_, quotas_, writer_};
  std::deque<FlushedSpace> flushed_;
  std::vector<std::string_view> words_;  // of the op that is being applied; kept for its memory
};

}  // namespace cloakroom
