#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/disk.h"
#include "store/env/scheduler.h"
#include "store/op/ack_level.h"
#include "store/op/log_space.h"
#include "store/op/op.h"
#include "store/wal/wal_buffer.h"
#include "store/wal/wal_writer.h"

namespace cloakroom {

/// When written records are synced. Corresponds to the appendfsync option.
enum class SyncPolicy : uint8_t {
  kAlways,       // as soon as possible
  kEverySecond,  // at most once a second
  kNever,        // only before a segment ends, and when the log stops
};

/// Writes all records of an event-loop iteration with one write and at most one sync, while the
/// loop keeps running. Tracks which records have been written and synced.
///
///     Append, Append, ... EndIteration   records accumulate in `pending_`
///     -> write -> kOs               new records accumulate meanwhile
///     -> sync  -> kDisk             covers everything written before the sync began
///
/// At most one write and one sync run at a time, because the kernel may report a failure to only
/// one of two concurrent syncs. Events fire from the loop, never from within a call, and must
/// not destroy this object.
class GroupCommit {
 public:
  struct Options {
    WalWriter::Options log;
    SyncPolicy policy = SyncPolicy::kEverySecond;
    /// The log is Congested above this many unwritten bytes.
    uint64_t pending_bytes_max = uint64_t{64} << 20;
  };
  struct Events {
    /// Called when Reached() has advanced, or Congested() or ReserveSpace may give a different
    /// result.
    std::function<void()> changed;
    /// Called when a sync fails. Writes since the last successful sync may be lost, and Reached()
    /// no longer advances. The owner must report the error and stop.
    std::function<void(const Error& error)> failed;
  };

  GroupCommit(Clock& clock, Scheduler& scheduler, Disk& disk, Options options, Events events);
  ~GroupCommit();

  /// Continues the recovered log at record `last` + 1. `last` is the log's newest record, or the
  /// snapshot's if that is newer. No space is reserved before the first EndIteration, so the caller
  /// can still write its own files to a nearly full disk. Blocks.
  [[nodiscard]] Result<void> StartNow(const WalEnd& end, uint64_t last);

  /// Adds a record. Copies the ops and computes a checksum. O(size of the ops).
  ///   owner         nullptr, or the string that holds exactly `ops`. The log takes the memory of a
  ///                 long one instead of copying it. `ops` stay valid until the iteration ends
  ///   precondition  header.sequence follows that of the previous record
  void Append(const RecordHeader& header, std::string_view ops, std::string* owner = nullptr);
  /// Syncs the log up to record `sequence`, regardless of the policy. If a reply is waiting, the
  /// write and the sync run as one job.
  void NeedDisk(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Starts writing the appended records. Costs a few microseconds if there are any.
  void EndIteration();
  /// Starts a new segment soon, even in an idle log, so that the existing records can be dropped.
  void EndSegment();

  /// The newest record that has reached `level`: kMemory, kOs or kDisk. Never decreases.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;
  /// Whether a record that was given to NeedDisk is not synced yet.
  [[nodiscard]] bool AwaitsSync() const { return disk_wanted_ > synced_; }

  /// Whether a command that logs about `bytes` may run. False after a failed write, or if the disk
  /// is full and the reserved space is low. The command must then be refused (MISCONF). A record
  /// that is appended anyway waits in memory until the disk recovers. O(1).
  [[nodiscard]] bool CanAccept(uint64_t bytes, LogUse use = LogUse::kOrdinary) const;
  /// Whether a record of `bytes` fits in the space that is reserved for `use`, and so will never
  /// wait for space. O(1).
  [[nodiscard]] bool HasSpace(uint64_t bytes, LogUse use = LogUse::kOrdinary) const;
  /// Requests space for a record of `bytes`. kYes: HasSpace(bytes). kLater: the next EndIteration
  /// reserves more space. kNo: the disk is full, and the reservation is not retried for a
  /// second.
  [[nodiscard]] LogSpace ReserveSpace(uint64_t bytes);
  /// Makes sure that a record of `bytes` will get its space, for a caller that cannot wait for
  /// ReserveSpace. Blocks. Fails with kRefused.
  [[nodiscard]] Result<void> ClaimSpaceNow(uint64_t bytes);
  /// A message that explains why ReserveSpace returned kNo.
  [[nodiscard]] const std::string& denied_reason() const;
  /// A message that explains why writes are refused. Empty while they are accepted.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  /// Whether accepted records cannot be written because the disk is full. That happens if the file
  /// system has not kept the reserved space.
  [[nodiscard]] bool IsOutOfSpace() const;
  /// Whether the disk lags so much that commands should pause until the `changed` event.
  [[nodiscard]] bool Congested() const;

  /// Writes and syncs everything, then calls `done`. Disk errors are reported without a retry.
  /// Records that are appended after this call are dropped.
  void Stop(std::function<void(Result<void> result)> done);

  void set_policy(SyncPolicy policy);
  void set_pending_bytes_max(uint64_t bytes) { options_.pending_bytes_max = bytes; }
  [[nodiscard]] WalWriter& writer() { return writer_; }
  [[nodiscard]] const WalWriter& writer() const { return writer_; }
  /// Bytes appended but not yet written.
  [[nodiscard]] uint64_t PendingBytes() const { return pending_.size() + batch_bytes_; }
  /// Memory used by the write buffers.
  [[nodiscard]] size_t BufferBytes() const {
    return pending_.memory_bytes() + (spare_.empty() ? 0 : spare_[0].capacity()) + batch_memory_;
  }
  /// The monotonic start time of the running sync, if any.
  [[nodiscard]] std::optional<int64_t> SyncingSinceUs() const;
  /// The start time of the oldest running write, sync or reservation, if any.
  [[nodiscard]] std::optional<int64_t> WaitingSinceUs() const;
  /// Whether ordinary writes are blocked by a disk call that began before `time_us`.
  [[nodiscard]] bool IsBlockedSince(int64_t time_us) const;

 private:
  void Advance();
  void WriteIfPossible();
  void WritePending(bool and_sync);
  void Written(Result<void> result, WalBuffer::Parts parts, bool and_sync);
  void NextSegment();
  void Reserve(uint64_t asked);
  [[nodiscard]] bool JoinsWriteAndSync() const;
  void EndSync();
  void SyncIfDue();
  void BeginSync();
  void Synced(Result<void> result, uint64_t up_to);
  void StopIfDone();
  void Stopped(Result<void> result);
  void OnSpaceChanged();
  void RecordAsked();
  void Refuse(std::string reason);
  void Accept();
  void Retry();
  void Fail(Error error);
  [[nodiscard]] bool WantsDisk() const;

  Clock& clock_;
  Options options_;
  Events events_;
  WalWriter writer_;
  uint32_t salt_;
  std::unique_ptr<Timer> sync_timer_;
  std::unique_ptr<Timer> retry_timer_;
  bool sync_is_timed_ = false;  // sync_timer_ fires no later than the next sync is due

  WalBuffer pending_;         // frames not yet submitted to the disk
  WalBuffer::Parts spare_;    // the last batch's buffer, kept for reuse
  WalBuffer::Parts failed_;   // a batch that could not be written; comes before `pending_`
  uint64_t batch_bytes_ = 0;  // size of the batch being written, or of `failed_`
  size_t batch_memory_ = 0;   // capacity of that batch's buffer
  uint64_t batch_last_ = 0;   // the newest record of that batch

  uint64_t appended_ = 0;
  TimeMs appended_time_ = 0;
  uint64_t appended_epoch_ = 0;
  uint64_t written_ = 0;
  uint64_t synced_ = 0;
  uint64_t marked_ = 0;        // the newest record that a marker declares durable
  uint64_t disk_wanted_ = 0;   // the newest record for which a sync was requested
  uint64_t reply_wanted_ = 0;  // the newest record whose sync a reply waits for

  bool syncing_ = false;
  int64_t sync_began_us_ = 0;
  int64_t last_sync_us_ = 0;    // duration of the last sync
  int64_t write_began_us_ = 0;  // also set when a segment is being created
  int64_t reserve_began_us_ = 0;
  int64_t segment_retry_us_ = 0;     // earliest time to retry creating a segment
  std::optional<Code> write_error_;  // of the last write
  std::string refusal_;
  uint64_t asked_ = 0;           // size of the largest record waiting for space
  uint64_t denied_ = 0;          // size of the smallest record that was denied space
  int64_t denied_until_us_ = 0;  // records that large are denied until this time
  bool is_closed_ = false;       // Stop was called
  bool dead_ = false;            // a sync failed, or Stop has finished
  std::function<void(Result<void> result)> stopped_;
};

}  // namespace cloakroom
