#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/base/position.h"
#include "store/table/entry.h"
#include "store/table/position_set.h"
#include "store/table/prefix_range.h"
#include "store/table/table.h"

namespace cloakroom {

/// A copy-on-write snapshot of a table: emits every entry exactly once, as of the capture's start,
/// while the table keeps changing. Step scans in position order. Before an entry ahead of the scan
/// is changed, freed or added, Table::WillChange emits the old contents of its position.
///
/// Progress is tracked by position alone, whose order no split, merge or move changes:
///
///   ranges of prefixes ......  | this range: buckets 0 .. 63, and in each the prefixes |  ......
///   emitted                      emitted               ^ here                            pending
///
/// `touched_` holds the positions that were emitted early, which the scan skips. Entries therefore
/// need no flag, and an abandoned capture needs no cleanup.
class TableCapture {
 public:
  class Sink {
   public:
    virtual ~Sink() = default;
    /// Receives an entry, which is valid only during the call. Must not change the table.
    virtual void Take(const Entry& entry) = 0;
  };

  /// A table has one capture at a time. The table and the sink must outlive it. O(1).
  TableCapture(Table& table, Sink& sink);
  ~TableCapture();
  TableCapture(const TableCapture&) = delete;
  TableCapture& operator=(const TableCapture&) = delete;

  /// Emits about `budget` entries and deducts them from `budget`. Returns true when finished.
  bool Step(size_t& budget);
  [[nodiscard]] bool done() const { return done_; }
  /// An estimate of the memory that the capture holds until it finishes.
  [[nodiscard]] size_t memory_bytes() const {
    return touched_.memory_bytes() + batch_.capacity() * sizeof(void*);
  }

 private:
  friend class Table;

  void BeforeChange(const Position& position);
  [[nodiscard]] bool WasHandedOut(const Position& position) const;
  void HandOutBatch();
  void Gather(size_t wanted);
  void GatherSegment();
  void NextRange();

  Table& table_;
  Sink& sink_;
  // Already emitted: all prefixes before range_.start; within range_, the buckets below bucket_;
  // within that bucket, the prefixes below prefix_.
  PrefixRange range_;
  bool in_range_ = false;  // if false, only range_.start is valid
  uint32_t bucket_ = 0;
  uint64_t prefix_ = 0;
  bool done_ = false;
  PositionSet touched_;
  std::vector<const Entry*> batch_;  // gathered, and being prefetched
  std::vector<Position> positions_;  // parallel to batch_
};

}  // namespace cloakroom
