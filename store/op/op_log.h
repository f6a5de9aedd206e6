#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "store/base/function_ref.h"
#include "store/op/op.h"

namespace cloakroom {

/// A bounded in-memory backlog of a shard's newest log records. Each reader, such as a replication
/// stream or the disk writer, tracks its own sequence number.
///
/// A record is  size u32 | sequence u64 | epoch u64 | time u64 | ops,  where size covers only the
/// ops. Records never span memory chunks. A full backlog reuses its oldest chunk, so appending to
/// it does not allocate.
class OpLog {
 public:
  static constexpr size_t kHeaderBytes = 28;

  /// Uses at most `backlog_bytes_max` of memory. With 0, no records are kept.
  explicit OpLog(uint64_t backlog_bytes_max);
  ~OpLog();

  /// Appends a record in O(size of the ops). A record is counted but not kept if it exceeds the
  /// whole backlog while no records are held, or exceeds the 4 GB limit of the size field (an EXEC
  /// of many large SUNIONSTOREs).
  ///   precondition  header.sequence is last() + 1, and the time does not decrease
  void Append(const RecordHeader& header, std::string_view ops);

  /// Drops all records and continues after `newest`, which is stored in a snapshot or the log on
  /// disk. Precondition: neither the sequence number nor the time decreases.
  void Continue(const RecordHeader& newest);

  /// Like Continue, but for a different history, whose sequence numbers and times may be lower.
  void Restart(const RecordHeader& newest);

  [[nodiscard]] uint64_t first() const;  // the oldest sequence number in the backlog, or last() + 1
  [[nodiscard]] uint64_t last() const;   // 0 before the first record
  [[nodiscard]] TimeMs last_time() const;
  [[nodiscard]] uint64_t bytes() const;           // total size of the records
  [[nodiscard]] uint64_t capacity_bytes() const;  // memory allocated for them
  /// Memory in excess of the backlog size, due to HoldFrom.
  [[nodiscard]] uint64_t held_bytes() const;
  /// Sets the size of the backlog. Records that no longer fit are dropped at once, oldest first.
  void set_backlog_bytes_max(uint64_t bytes_max);
  /// Retains records from `sequence` on, even if the backlog is full, until the log reaches
  /// `bytes_max`. kHoldNone releases them.
  void HoldFrom(uint64_t sequence, uint64_t bytes_max);
  static constexpr uint64_t kHoldNone = UINT64_MAX;

  /// Visits the records from `sequence` on. Returns false if `sequence` is older than first().
  /// Seeking scans at most one chunk. `visit` must not append.
  bool Read(uint64_t sequence,
            FunctionRef<void(const RecordHeader& header, std::string_view ops)> visit) const;
  /// Like Read, but stops when `visit` returns false.
  bool ReadSome(uint64_t sequence,
                FunctionRef<bool(const RecordHeader& header, std::string_view ops)> visit) const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace cloakroom
