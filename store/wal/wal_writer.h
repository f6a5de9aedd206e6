#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/base/time.h"
#include "store/env/disk.h"
#include "store/wal/wal_recovery.h"
#include "store/wal/wal_segment.h"
#include "store/wal/wal_tail.h"

namespace cloakroom {

/// The files of the log as they grow: the segments, the space reserved in the newest one, and what
/// is not synced yet. It sees only bytes and no records. GroupCommit decides what is written and
/// synced, and when. Callbacks come from the loop, and not after the destructor.
class WalWriter {
 public:
  struct Options {
    std::string directory;
    HistoryId history{};
    /// A segment of this size is followed by a new one. A batch is never split.
    uint64_t segment_bytes = uint64_t{64} << 20;
    /// At least so much space is reserved after the written bytes.
    uint64_t reserve_bytes = uint64_t{4} << 20;
    /// Old segments are kept while those after them have fewer bytes than `keep_bytes`, or while
    /// their newest record is younger than `keep_ms`. 0: not for that reason.
    uint64_t keep_bytes = 0;
    TimeMs keep_ms = 0;
  };
  using Done = DiskFile::Done;
  using WriteDone = DiskFile::WriteDone;

  /// Calls `room_changed` when space was reserved, or could not be.
  WalWriter(Disk& disk, Options options, std::function<void()> room_changed);
  ~WalWriter();
  WalWriter(const WalWriter&) = delete;
  WalWriter& operator=(const WalWriter&) = delete;

  /// Continues after what recovery has found. Begins a segment for record `first` and makes it
  /// durable. Reserves no space yet. Blocks.
  [[nodiscard]] Result<void> StartNow(const WalEnd& end, uint64_t first);

  // The write path. One Sync may run beside one of the other operations.

  /// Writes `batch` after the written bytes. With kSync, the newest segment is then synced.
  ///   precondition  not busy(); with kSync also OnlyNewestUnsynced(), and no Sync is running
  void Write(std::string batch, DiskFile::Then then, WriteDone done);
  /// Whether a Write or NextSegment is running.
  [[nodiscard]] bool busy() const { return busy_; }

  /// Whether the newest segment is long enough, and the one before it is durable.
  [[nodiscard]] bool WantsNextSegment() const;
  /// Makes the newest segment count as long enough, if it has any record.
  void set_ends_early(bool ends) { ends_early_ = ends && offset_ > kWalHeaderBytes; }
  [[nodiscard]] bool ends_early() const { return ends_early_; }
  /// Ends the newest segment and begins a new one for record `first`, with space for `bytes`. If
  /// that fails, the old segment continues.
  void NextSegment(uint64_t first, uint64_t synced, TimeMs newest_time, uint64_t bytes, Done done);

  /// Makes everything durable that was written before, in every segment, and the names of the
  /// files. One at a time. Every error is a failed sync.
  void Sync(Done done);
  [[nodiscard]] bool OnlyNewestUnsynced() const { return older_ == nullptr && !names_unsynced_; }

  // Space.

  /// Reserves at least reserve_bytes beyond `ahead` bytes that will be written, and `asked` more if
  /// the disk has them.
  void Reserve(uint64_t ahead, uint64_t asked = 0);
  /// How many bytes of `asked` the last Reserve could not get. 0: it got all. Less than that is no
  /// failure.
  [[nodiscard]] uint64_t denied() const { return denied_; }
  [[nodiscard]] const std::string& denied_reason() const { return denied_reason_; }
  /// How much space is reserved after the written bytes. A running Write does not count as written.
  /// While a new segment is being made, this is the space that both segments have.
  [[nodiscard]] uint64_t RoomBytes() const;
  [[nodiscard]] bool reserving() const { return reserving_; }
  /// Whether the last Reserve has failed. The next one tries again, and so does each segment that
  /// is dropped.
  [[nodiscard]] bool full() const { return full_; }
  [[nodiscard]] const std::string& full_reason() const { return full_reason_; }

  /// Says that records before `sequence` are not needed any more. Drops the segments that have no
  /// other records, unless they must be kept (see Options). `now` is in the time of the records.
  void DropBefore(uint64_t sequence, TimeMs now);
  /// The first record of the segments that must be kept (see Options). UINT64_MAX: none must.
  [[nodiscard]] uint64_t KeptFrom(TimeMs now) const;
  /// With kZeros a sync takes half the time, and twice as much is written. For logs that sync every
  /// write.
  void set_fill(DiskFile::Fill fill) { fill_ = fill; }
  void set_keep(uint64_t keep_bytes, TimeMs keep_ms);

  /// The size of all segments without reserved space.
  [[nodiscard]] uint64_t bytes() const { return older_bytes_ + offset_; }
  /// The first record that the log still has.
  [[nodiscard]] uint64_t first() const { return segments_.front().first; }
  [[nodiscard]] size_t segments() const { return segments_.size(); }
  /// The segment that has record `sequence`, or will have it. No value: it was dropped.
  [[nodiscard]] std::optional<WalTail::SegmentFile> Find(uint64_t sequence) const;
  [[nodiscard]] const HistoryId& history() const { return options_.history; }

 private:
  struct Segment {
    std::string path;
    uint64_t first = 0;
    uint64_t bytes = 0;      // 0 for the newest segment
    TimeMs time_before = 0;  // the time of the newest record before the segment
  };
  struct NewSegment;
  struct SyncRun;

  /// Wraps `call` so that it does nothing after this object is destroyed.
  template <typename Call>
  [[nodiscard]] auto WhileAlive(Call call) const;
  [[nodiscard]] std::string PathOf(uint64_t first) const;
  struct SpaceRequest;
  void NoteSynced(uint64_t end);
  void ReserveTo(uint64_t end, const SpaceRequest& request);
  [[nodiscard]] bool RetryWithLess(uint64_t end, const SpaceRequest& request, const Error& error);
  void ReserveMinimum(uint64_t bytes);
  void ReserveFirst();
  void WriteHead();
  void Adopt();
  void Abandon(Error error);
  void EndMaking(Result<void> result);
  void Remove();

  Disk& disk_;
  Options options_;
  std::function<void()> room_changed_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);

  std::deque<Segment> segments_;  // oldest first
  uint64_t older_bytes_ = 0;
  DiskFilePtr newest_;
  DiskFilePtr older_;  // the segment before the newest, until it is durable
  bool names_unsynced_ = false;
  uint64_t offset_ = 0;     // where the next batch is written
  uint64_t forgotten_ = 0;  // up to here, the kernel need not keep the newest segment in memory
  bool busy_ = false;
  bool ends_early_ = false;
  std::unique_ptr<NewSegment> making_;

  uint64_t allocated_ = 0;  // the end of the space reserved in the newest segment
  bool can_reserve_ = true;
  DiskFile::Fill fill_ = DiskFile::Fill::kNothing;  // how reserved space is filled
  bool reserving_ = false;
  bool full_ = false;
  uint64_t ahead_ = 0;  // `ahead` of the last Reserve
  std::string full_reason_;
  uint64_t denied_ = 0;
  std::string denied_reason_;

  std::deque<std::string> removing_;  // oldest first; the first is being removed
};

}  // namespace cloakroom
