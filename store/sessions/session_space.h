#pragma once

#include <algorithm>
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
#include "store/sessions/value/session_device.h"
#include "store/table/memory_budget.h"
#include "store/table/table.h"

namespace cloakroom {

/// The sessions of a shard: a SessionTable, its indexes and counts, and the code that applies
/// ops to them. Only Keyspace calls the mutators; all other code gets a const reference.
class SessionSpace final : public SessionTable {
 public:
  /// `compressed_values` must outlive the space. nullptr disables compression.
  explicit SessionSpace(uint64_t seed, CompressedValues* compressed_values = nullptr);
  ~SessionSpace();

  [[nodiscard]] const UserSessions& users() const { return users_; }
  [[nodiscard]] UserSessions& users() { return users_; }
  [[nodiscard]] const QuotaLedger& quotas() const { return quotas_; }
  [[nodiscard]] SessionWriter& writer() { return writer_; }
  [[nodiscard]] const SessionWriter& writer() const { return writer_; }

  /// Applies one session op (kind kSessionFirst or above).
  void Apply(const RecordHeader& header, const Op& op);
  /// Ends every session. Policies stay. O(namespaces): Sweep frees the memory.
  void FlushAll();
  /// The namespaces needed to read `entries`: the current table, or one flushed during a capture.
  [[nodiscard]] const Namespaces& NamespacesOf(const Table& entries) const;

  // Freeing, and memory.

  /// Frees ended entries, doing about `budget` units of work. Returns false if work remains.
  bool Sweep(TimeMs now, size_t budget);
  /// Whether sessions of a bulk revocation are still waiting to be freed.
  [[nodiscard]] bool IsFreeingRevoked() const { return revoker_.busy(); }
  /// Shrinks the indexes that order sessions by time. Sessions are created in that order, which
  /// fills the nodes of a tree, but loaded in random order. O(those indexes), unless no session was
  /// added since the last call.
  void RepackIndexes();
  /// See Keyspace::MarkStablePages.
  void MarkStablePages();
  /// The earliest deadline, or kNoDeadline.
  [[nodiscard]] TimeMs NextDue() const;
  [[nodiscard]] Table::Memory memory() const;
  /// A breakdown of memory(), excluding flushed sessions that are not freed yet.
  struct Parts {
    Table::Memory sessions;
    Table::Memory user_index;
    Table::Memory history;
    size_t dictionary_bytes = 0;  // namespaces, names of fields, shapes
  };
  [[nodiscard]] Parts MemoryParts() const;
  /// Memory of the tables, without the dictionaries of namespaces. O(1 + flushed spaces and revoked
  /// users whose sessions are not freed yet).
  [[nodiscard]] MemoryUse Use() const;

  // Anonymous sessions, for eviction.

  /// The number of anonymous sessions in memory, including some that have ended. O(namespaces).
  [[nodiscard]] size_t StoredAnonymous() const;
  /// About how much memory they take. O(namespaces).
  [[nodiscard]] size_t AnonymousBytes() const;
  /// The part of that for unused sessions. O(namespaces).
  [[nodiscard]] size_t UnusedBytes() const;
  using VisitAnonymous = FunctionRef<void(const Entry&, TimeMs last_use)>;
  /// Visits about `count` random live anonymous sessions. Returns false if it finds too few.
  bool SampleAnonymous(TimeMs now, size_t count, RandomBits random, VisitAnonymous visit) const;
  /// Visits the live anonymous sessions in the next buckets after `cursor` and advances it. A
  /// scan begins and ends at 0.
  ///   steps    how many buckets at most
  ///   returns  how many buckets were visited
  size_t WalkAnonymous(TimeMs now, size_t steps, uint64_t& cursor, VisitAnonymous visit) const;

  // Statistics.

  /// The live sessions of one namespace, or of all (nullptr).
  [[nodiscard]] SessionCounts CountsOf(const Namespace* ns, TimeMs now) const {
    return quotas_.CountsOf(ns, now);
  }
  /// Like CountsOf, but excludes migrating sessions that another shard owns. Bounded by work().
  [[nodiscard]] SessionCounts OwnCountsOf(const Namespace* ns, TimeMs now) const;
  /// The counters of one namespace, or of all (nullptr).
  [[nodiscard]] SessionCounters CountersOf(const Namespace* ns) const;
  struct CountedNamespace {
    const Namespace* ns = nullptr;
    SessionCounts counts;
  };
  /// The first `limit` namespaces by name, including those without sessions.
  [[nodiscard]] std::vector<CountedNamespace> CountByName(TimeMs now, size_t limit) const;
  [[nodiscard]] size_t NamespaceCount() const { return namespaces().size(); }
  /// The views are valid until another session's items are visited.
  [[nodiscard]] SessionDevice DeviceOf(const SessionView& session) const {
    return SessionDevice::Read(DeviceBytes(session, *NamespaceOf(session).names));
  }
  /// Counts and reports the reuse of a rotated token. Counters are local, so readers may do so.
  void CountReuse(const SessionView& session) const {
    ++NamespaceOf(session).counters.reuse;
    writer_.ReportLogin(session, {.kind = LoginEvent::Kind::kReuse});
  }
  /// A session from this time or earlier may have lost its last writes in a crash or failover, so
  /// a client may have read a later version than it has now. This is local to the process.
  [[nodiscard]] TimeMs possible_loss() const { return possible_loss_; }
  void set_possible_loss(TimeMs time) { possible_loss_ = time; }
  /// A number that is higher at a primary than it was at any predecessor whose writes were lost:
  /// the newest epoch or topology version. This is local to the process too.
  [[nodiscard]] uint64_t generation() const { return generation_; }
  void RaiseGeneration(uint64_t generation) { generation_ = std::max(generation_, generation); }

  // For tests.

  /// Emits the state at `now` as unordered lines of text. Two spaces that have applied the same
  /// ops emit the same lines, however much each has freed. O(all).
  void Describe(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;
  /// Rebuilds the user index and the counts from the sessions, and lists differences. O(all).
  [[nodiscard]] std::vector<std::string> Inconsistencies() const;

 private:
  /// Data that FlushAll has detached. It is freed incrementally.
  struct FlushedSpace {
    Flushed sessions;
    UserSessions::Flushed users;
    std::unique_ptr<AnonymousOrder> anonymous_order;
    [[nodiscard]] bool captured() const {
      return sessions.table->captured() || users.index->captured() || sessions.history->captured();
    }
  };
  /// About how much memory sessions take that are charged `counted_bytes`.
  [[nodiscard]] size_t MemoryOf(uint64_t counted_bytes) const;
  /// Compacts the tables. Returns false if work remains.
  bool Compact(size_t budget);
  bool SweepFlushed(size_t& budget);
  /// Frees about `budget` expired entries. Returns false if more are due.
  bool FreeDue(TimeMs now, size_t budget);

  // Nodes free ended sessions at different times, so their stored history records differ. An op
  // that changes records first frees the sessions that would add to them, or adds a cut.

  void ApplyToHistory(TimeMs time, const Op& op);
  void Place(TimeMs time, const SessionPlaceOp& op);
  void SetPolicy(TimeMs time, const SessionPolicyOp& op);
  void FreeDeadOf(std::string_view ns, std::string_view user, TimeMs now);
  /// Frees all ended sessions and applies the current limits to all records. Nodes do both at
  /// different times, so they would otherwise keep different records under a higher limit. O(all).
  void TrimHistory(TimeMs now);
  void DescribeHistory(TimeMs now, FunctionRef<void(std::string_view line)> emit) const;

  UserSessions users_{*this};
  QuotaLedger quotas_{*this};
  SessionWriter writer_{*this, users_, quotas_};
  SessionRevoker revoker_{*this, users_, quotas_, writer_};
  bool has_lowered_history_max_ = false;  // so a user may have more records than readers see
  uint64_t repacked_serial_ = 0;
  TimeMs possible_loss_ = 0;
  uint64_t generation_ = 0;
  std::deque<FlushedSpace> flushed_;
  std::vector<std::string_view> strings_;  // reused buffer for the current op's strings
};

}  // namespace cloakroom
