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

/// A FIFO queue of records that a replica has received but not yet applied (replica-apply-delay).
/// The queue is a separate log on disk. Only records being read or written are in memory.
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

  /// Opens a queue for the records after `applied`. With `resume`, keeps the records in `directory`
  /// that continue from `applied`. Deletes all others. `wake` is called when Next may have a new
  /// record. Blocks.
  [[nodiscard]] static Result<std::unique_ptr<DelayedRecords>> Open(const Env& env,
                                                                    std::string directory,
                                                                    const RecordHeader& applied,
                                                                    bool resume,
                                                                    std::function<void()> wake);

  /// The newest record that was appended, even if it was removed since.
  [[nodiscard]] const RecordHeader& newest() const { return newest_; }
  [[nodiscard]] bool empty() const { return next_ > newest_.sequence; }

  /// Precondition: the record directly follows newest().
  void Append(const RecordHeader& header, std::string_view ops);
  /// Whether records can be added. False while the disk is too far behind, or full.
  [[nodiscard]] bool CanTake() const;
  /// Starts writing the appended records. Call every iteration.
  void EndIteration() { log_->EndIteration(); }

  /// The oldest record, valid until the next call. nullptr if there is none or it is being read.
  [[nodiscard]] const Record* Next();
  /// Removes the oldest record, once it has been applied.
  void Pop();
  /// Allows deleting the records up to `sequence`, which must not be needed even after power loss.
  void Forget(uint64_t sequence) { log_->writer().DropBefore(sequence + 1, newest_.time_ms); }

  /// Requests a sync of all records. Returns whether they are already synced.
  [[nodiscard]] bool Sync();
  /// The error that made the queue unusable, if any. The primary still has the records.
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }

  // For directories that no instance has open.

  /// Deletes all delayed records in `directory`. Blocks.
  [[nodiscard]] static Result<void> Remove(Disk& disk, const std::string& directory);
  /// Moves all delayed records to the directory `to`, which is created. Blocks.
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
