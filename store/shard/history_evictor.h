#pragma once

#include <cstddef>
#include <cstdint>

#include "store/base/function_ref.h"
#include "store/keyspace/keyspace.h"
#include "store/op/session_history_op.h"
#include "store/op/write_batch.h"
#include "store/table/memory_budget.h"

namespace cloakroom {

/// Drops history records when memory is short, and records the loss in their namespace. Within a
/// rank, the record that would expire first goes first.
class HistoryEvictor {
 public:
  using Commit = FunctionRef<void(WriteBatch& batch)>;

  HistoryEvictor(Keyspace& keys, MemoryBudget& budget) : keys_(keys), budget_(budget) {}

  /// Whether there is a record to drop.
  [[nodiscard]] bool HasRecords() const;
  /// Drops one record of `rank` through the log. Returns false if there is none.
  bool Evict(HistoryRank rank, Commit commit);

  struct Allowance {
    size_t excess_bytes = 0;      // by how much memory may exceed its limit
    size_t revocation_bytes = 0;  // of revocation records, which do not count towards the limit
  };
  /// Drops records on this node alone, until memory is within its limit. Returns false if it has
  /// stopped after `bytes_max`. This is safe because no op requires a record to exist.
  bool EvictLocally(const Allowance& allowance, size_t bytes_max);
  /// Call this in each iteration. EvictLocally ignores memory outside the tables that loading has
  /// added, or that is less than a second old. The buffers of a resync would otherwise displace
  /// history just before they are freed.
  void SampleBuffers(TimeMs steady_ms, bool is_loading);

  struct Counters {
    uint64_t records = 0;
    uint64_t revocations = 0;  // the records of HistoryRank::kRevocation among them
  };
  [[nodiscard]] const Counters& counters() const { return counters_; }
  void ResetCounters() { counters_ = {}; }

 private:
  /// Counts the next record of `rank`, and passes it to `drop`. Returns false if there is none.
  bool DropFirst(HistoryRank rank, FunctionRef<void(const EndedSession&)> drop);

  Keyspace& keys_;
  MemoryBudget& budget_;
  WriteBatch batch_;
  Counters counters_;
  // The least memory outside the tables in the last complete period, and in the current one.
  size_t lasting_bytes_ = 0;
  size_t period_bytes_ = 0;
  TimeMs period_end_ms_ = 0;
};

}  // namespace cloakroom
