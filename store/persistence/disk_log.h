#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "store/base/result.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/scheduler.h"
#include "store/op/ack_level.h"
#include "store/persistence/persistence_options.h"
#include "store/persistence/persistence_status.h"
#include "store/persistence/state_directory.h"
#include "store/shard/shard.h"
#include "store/wal/group_commit.h"
#include "store/wal/wal_recovery.h"

namespace cloakroom {

/// Starts and stops a shard's write-ahead log, which CONFIG SET appendonly can toggle at runtime.
///
/// A log started at runtime is *loose* at first: no snapshot holds the state before its first
/// record, so recovery cannot use it and its records do not count as durable. A marker file, named
/// after the first record, makes the next startup ignore the log and load the older files. The
/// marker is removed once a snapshot reaches the log.
class DiskLog {
 public:
  struct Events {
    /// Called when records reach a higher durability level, or the log has ended.
    std::function<void()> changed;
    /// Called when a sync fails. Writes since the last successful sync may be lost.
    std::function<void(const Error& error)> failed;
  };

  DiskLog(Clock& clock, Scheduler& scheduler, Disk& disk, Shard& shard, StateDirectory& directory,
          const PersistenceOptions& options, Events events);
  ~DiskLog();
  DiskLog(const DiskLog&) = delete;
  DiskLog& operator=(const DiskLog&) = delete;

  /// nullptr if there is no log.
  [[nodiscard]] GroupCommit* get() const { return log_.get(); }
  [[nodiscard]] bool is_loose() const { return loose_from_ != 0; }

  // Beginning and ending.

  /// Resolves loose logs and removes their markers. If a snapshot reaches a loose log, the older
  /// log is removed, otherwise the loose one. Call at startup, or while no log is open. Blocks.
  [[nodiscard]] Result<void> SettleLooseLogs();
  /// Continues the log after `end`, and makes it the shard's journal. Blocks.
  ///   unsaved_bytes  log bytes not yet covered by a snapshot
  [[nodiscard]] Result<void> Start(const WalEnd& end, uint64_t unsaved_bytes = 0);
  /// Starts or stops the log to match the options. Call every iteration, between commands. Returns
  /// true if it started a loose log, which needs a snapshot.
  [[nodiscard]] bool Switch();
  /// Closes the log immediately and discards unwritten records, because the state is being
  /// replaced.
  void Drop();
  /// Flushes and syncs the log, then calls `done`. Nothing may be committed after this call.
  void Stop(std::function<void(Result<void> result)> done);
  /// Applies changed options to the open log. Only Switch starts or stops the log.
  void ApplyOptions();
  /// Scales the memory for unwritten records to the shard's limit, so that a hung disk cannot
  /// exhaust a small container.
  void FollowMemoryLimit();
  /// Keeps NewestState up to date with a log that recovery can use. Call every iteration.
  void RecordNewestSegment();
  /// Call when the log has stopped without an error. Blocks.
  void RecordStop();

  // The log and the snapshots.

  /// Whether the log is synced up to record `sequence`. True if there is no log.
  [[nodiscard]] bool Has(uint64_t sequence) const;
  /// Resets GrownBytes. Call when a snapshot has been saved.
  void RecordSnapshot();
  /// How many bytes the log has grown since the last snapshot.
  [[nodiscard]] uint64_t GrownBytes() const;
  /// Whether the log has grown enough to trigger a snapshot. `snapshot_bytes` is the last one's
  /// size.
  [[nodiscard]] bool IsLong(uint64_t snapshot_bytes) const;
  /// Whether the log is loose and a snapshot at record `sequence` reaches it.
  [[nodiscard]] bool CanJoin(uint64_t sequence) const {
    return is_loose() && sequence + 1 >= loose_from_;
  }
  /// Makes a loose log recoverable by removing the older log and then the marker. Always calls
  /// `done`, even if a disk error leaves the log loose.
  void Join(const std::function<void()>& done);
  /// Drops the records before `sequence`, except for those that the options retain, until the log
  /// is no longer than `target_bytes`.
  void DropBefore(uint64_t sequence, uint64_t target_bytes);
  /// See GroupCommit::EndSegment and WalWriter::KeptFrom.
  void EndSegment();
  [[nodiscard]] uint64_t KeptFrom() const;

  /// See WalWriter.
  [[nodiscard]] uint64_t bytes() const { return log_ ? log_->writer().bytes() : 0; }
  [[nodiscard]] uint64_t allocated_bytes() const {
    return log_ ? log_->writer().allocated_bytes() : 0;
  }
  [[nodiscard]] bool is_removing() const { return log_ && log_->writer().is_removing(); }

  [[nodiscard]] LogStatus status() const;
  /// Memory used by records waiting to be written.
  [[nodiscard]] size_t BufferBytes() const { return log_ ? log_->BufferBytes() : 0; }

 private:
  [[nodiscard]] AckLevel Promised() const;
  [[nodiscard]] Result<void> Begin();
  void End();
  void RecordEnded();

  Clock& clock_;
  Scheduler& scheduler_;
  Disk& disk_;
  Shard& shard_;
  StateDirectory& directory_;
  const PersistenceOptions& options_;
  const Events events_;

  std::unique_ptr<GroupCommit> log_;
  std::unique_ptr<GroupCommit> ending_log_;           // being flushed and closed
  bool has_ended_ = false;                            // ending_log_ has stopped
  std::function<void(Result<void> result)> stopped_;  // waits for ending_log_
  uint64_t loose_from_ = 0;         // the first record of a loose log; 0: not loose
  int64_t not_before_us_ = 0;       // earliest retry after the log failed to start
  uint64_t bytes_at_snapshot_ = 0;  // WalWriter::cumulative_bytes at the last snapshot
};

}  // namespace cloakroom
