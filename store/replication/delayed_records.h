#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/random.h"
#include "store/env/scheduler.h"
#include "store/op/op.h"
#include "store/wal/group_commit.h"
#include "store/wal/wal_tail.h"

namespace cloakroom {

/// Records that a replica has received and does not apply yet (replica-apply-delay). They are
/// stored in their own log on disk. Memory has only those that were just read or are about to be
/// written. First in, first out.
class DelayedRecords {
 public:
  struct Env {
    Clock& clock;
    Random& random;
    Scheduler& scheduler;
    Disk& disk;
  };
  struct Record {
    RecordHeader header;
    std::string ops;
  };

  /// Opens a log for the records after `applied`. With `resume`, the records in `directory` that
  /// continue after `applied` are kept. All others are deleted. `wake` is called when Next may have
  /// a new record. Blocks.
  ///   errors  those of the disk
  [[nodiscard]] static Result<std::unique_ptr<DelayedRecords>> Open(const Env& env,
                                                                    std::string directory,
                                                                    const RecordHeader& applied,
                                                                    bool resume,
                                                                    std::function<void()> wake);

  /// The newest record that was appended, even if it was removed since.
  [[nodiscard]] const RecordHeader& newest() const { return newest_; }
  [[nodiscard]] bool empty() const { return next_ > newest_.sequence; }

  /// Adds a record.
  ///   precondition  the record follows newest()
  void Append(const RecordHeader& header, std::string_view ops);
  /// Whether records can be added. False while the disk is too far behind, or full.
  [[nodiscard]] bool CanTake() const;
  /// Hands the added records to the disk. Call it each turn.
  void EndTurn() { log_->EndTurn(); }

  /// The oldest record, valid until the next call. nullptr: there is none, or it is being read.
  [[nodiscard]] const Record* Next();
  /// Removes the oldest record, because it was applied.
  void Pop();
  /// Says that the records up to `sequence` are never needed again, not even after a power cut.
  void Forget(uint64_t sequence) { log_->writer().DropBefore(sequence + 1, newest_.time_ms); }

  /// Syncs all records. Returns whether they are synced.
  [[nodiscard]] bool Sync();
  /// Why the records cannot be used any more. The primary still has them.
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }

  // For directories whose object is destroyed.

  /// Deletes all such records in `directory`. Blocks.
  [[nodiscard]] static Result<void> Remove(Disk& disk, const std::string& directory);
  /// Moves all such records to the directory `to`, which is created. Blocks.
  [[nodiscard]] static Result<void> Move(Disk& disk, const std::string& directory,
                                         const std::string& to);

 private:
  DelayedRecords(const Env& env, std::string directory, const HistoryId& history,
                 const RecordHeader& applied, std::function<void()> wake);
  void Read();

  std::function<void()> wake_;
  RecordHeader newest_;
  uint64_t next_;  // the number of the oldest record
  std::unique_ptr<GroupCommit> log_;
  WalTail tail_;
  bool reading_ = false;
  std::deque<Record> read_;
  std::optional<Error> failure_;
};

}  // namespace cloakroom
