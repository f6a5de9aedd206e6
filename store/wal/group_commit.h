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
#include "store/op/log_room.h"
#include "store/op/op.h"
#include "store/wal/wal_writer.h"

namespace cloakroom {

/// When written records are synced. The names are those of option appendfsync.
enum class SyncPolicy : uint8_t {
  kAlways,       // as soon as possible
  kEverySecond,  // at most once a second
  kNever,        // only before a segment ends, and when the log stops
};

/// Writes the records of a turn to the disk together: one write, and at most one sync, for all of
/// them. The loop continues meanwhile. Also knows which records have been written and synced.
///
///     Append, Append, ... EndTurn        records gather in `pending`
///     -> write under way -> kOs          one at a time; the next records gather meanwhile
///     -> sync under way  -> kDisk        one at a time; covers all that was written before it
///                        began
///
/// The events come from the loop, and never within a call. They must not destroy this object. There
/// is at most one write and one sync at a time, because the kernel may report a failure to only one
/// of two syncs of a file.
class GroupCommit {
 public:
  struct Options {
    WalWriter::Options log;
    SyncPolicy policy = SyncPolicy::kEverySecond;
    /// With more unwritten bytes than this, the log is Congested.
    uint64_t pending_bytes_max = uint64_t{64} << 20;
  };
  struct Events {
    /// Called when a level has risen, or when Congested() or the answer of MakeRoom may have
    /// changed.
    std::function<void()> changed;
    /// Called when a sync has failed. What was written since the last good sync may be lost. No
    /// level rises any more. The owner must report this and stop.
    std::function<void(const Error& error)> failed;
  };

  GroupCommit(Clock& clock, Scheduler& scheduler, Disk& disk, Options options, Events events);
  ~GroupCommit();

  /// Continues the log that recovery has found, with record `last` + 1. `last` is at least the
  /// newest record of the log, and more if an image is newer. The first EndTurn reserves space, so
  /// until then the caller can write its own files to a nearly full disk. Blocks.
  [[nodiscard]] Result<void> StartNow(const WalEnd& end, uint64_t last);

  /// Adds a record. Copies the ops and computes a checksum. O(size of the ops).
  ///   precondition  header.sequence follows the one before
  void Append(const RecordHeader& header, std::string_view ops);
  /// Syncs the log up to record `sequence`, whatever the policy. For a reply, the write that takes
  /// the record also syncs it.
  void NeedDisk(uint64_t sequence, SyncFor waiter = SyncFor::kReply);
  /// Hands the added records to the disk. Costs a few microseconds if there are any.
  void EndTurn();
  /// Begins a new segment soon, even in an idle log, so that the records so far can be dropped.
  void EndSegment();

  /// The newest record that has reached `level`: kMemory, kOs or kDisk. Never goes back.
  [[nodiscard]] uint64_t Reached(AckLevel level) const;

  /// Whether a command that adds about `bytes` to the log may run. False while the disk is full or
  /// fails to write, and the reserved space runs short. The command must be refused then (MISCONF).
  /// A record that is appended nevertheless waits in memory until the disk works again. O(1).
  [[nodiscard]] bool CanAccept(uint64_t bytes) const;
  /// Whether the reserved space takes a record of `bytes`, so that it never waits for space. `kept`
  /// leaves a part of that space for records that cannot be refused. O(1).
  [[nodiscard]] bool HasRoom(uint64_t bytes, bool kept = true) const;
  /// Makes room for a record of `bytes`. kYes: HasRoom(bytes). kLater: the next EndTurn reserves
  /// more space. kNo: the disk has none, and is not asked again for a second.
  [[nodiscard]] LogRoom MakeRoom(uint64_t bytes);
  /// Why MakeRoom has returned kNo, for a person.
  [[nodiscard]] const std::string& denied_reason() const;
  /// Why writes are refused, for a person. Empty: they are not.
  [[nodiscard]] const std::string& refusal() const { return refusal_; }
  /// Whether the disk is so far behind that no more commands should run until `changed` is called.
  [[nodiscard]] bool Congested() const;

  /// Writes and syncs everything, then calls `done`. If the disk refuses, `done` gets the error at
  /// once. Nothing may be appended after this call.
  void Stop(std::function<void(Result<void> result)> done);

  void set_policy(SyncPolicy policy);
  void set_pending_bytes_max(uint64_t bytes) { options_.pending_bytes_max = bytes; }
  /// The files of the log: their sizes, and which may be dropped.
  [[nodiscard]] WalWriter& writer() { return writer_; }
  [[nodiscard]] const WalWriter& writer() const { return writer_; }
  /// How many appended bytes are not written yet.
  [[nodiscard]] uint64_t PendingBytes() const { return pending_.size() + batch_bytes_; }
  /// Memory of the records that are not written yet.
  [[nodiscard]] size_t BufferBytes() const {
    return pending_.capacity() + spare_.capacity() + batch_memory_;
  }
  /// When the present sync began, by the monotonic clock. No value: there is none.
  [[nodiscard]] std::optional<int64_t> SyncingSinceUs() const;
  /// When the oldest running write, sync or reservation began. No value: none is running.
  [[nodiscard]] std::optional<int64_t> WaitingSinceUs() const;
  /// Whether ordinary writes are held up by a disk call that began before `time_us`.
  [[nodiscard]] bool IsBlockedSince(int64_t time_us) const;

 private:
  void Advance();
  void WriteIfPossible();
  void WritePending(bool and_sync);
  void Written(Result<void> result, std::string bytes, bool and_sync);
  void NextSegment();
  void Reserve(uint64_t asked);
  [[nodiscard]] bool JoinsWriteAndSync() const;
  void EndSync();
  void SyncIfDue();
  void BeginSync();
  void Synced(Result<void> result, uint64_t up_to);
  void StopIfDone();
  void Stopped(Result<void> result);
  void NoteRoom();
  void NoteAsked();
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
  bool sync_is_timed_ = false;  // sync_timer_ fires when the next sync is due, or sooner

  std::string pending_;       // frames that are not handed to the disk yet
  std::string spare_;         // a buffer: the memory of the last batch
  std::string failed_;        // a batch that could not be written; comes before `pending_`
  uint64_t batch_bytes_ = 0;  // of the batch that is being written, or has failed
  size_t batch_memory_ = 0;   // the memory of those bytes
  uint64_t batch_last_ = 0;   // the newest record of that batch

  uint64_t appended_ = 0;
  TimeMs appended_time_ = 0;
  uint64_t appended_epoch_ = 0;
  uint64_t written_ = 0;
  uint64_t synced_ = 0;
  uint64_t marked_ = 0;        // up to which record a marker in the log says that it is durable
  uint64_t disk_wanted_ = 0;   // up to which record a sync was requested
  uint64_t reply_wanted_ = 0;  // the same, for replies only

  bool syncing_ = false;
  int64_t sync_began_us_ = 0;
  int64_t last_sync_us_ = 0;    // how long the last one took
  int64_t write_began_us_ = 0;  // also of the creation of a segment
  int64_t reserve_began_us_ = 0;
  int64_t segment_retry_us_ = 0;  // no new segment is begun before this
  bool write_failing_ = false;
  std::string refusal_;
  uint64_t asked_ = 0;           // the largest record that waits for space
  uint64_t denied_ = 0;          // the smallest record for which there was no space
  int64_t denied_until_us_ = 0;  // no such record is tried again before this
  bool dead_ = false;            // after a failed sync, or after the end
  std::function<void(Result<void> result)> stopped_;
};

}  // namespace cloakroom
