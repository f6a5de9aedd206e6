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
#include "store/op/log_space.h"
#include "store/wal/wal_recovery.h"
#include "store/wal/wal_segment.h"
#include "store/wal/wal_tail.h"

namespace cloakroom {

/// Manages the log's files: the segments, the space reserved in the newest one, and what is still
/// unsynced. It handles bytes, not records. GroupCommit decides what to write and sync, and when.
/// Callbacks run from the loop, and never after destruction.
class WalWriter {
 public:
  struct Options {
    std::string directory;
    HistoryId history{};
    /// A new segment starts once this size is reached. A batch is never split across segments.
    uint64_t segment_bytes = uint64_t{64} << 20;
    /// The minimum space to reserve beyond the written bytes, besides that for logouts.
    uint64_t reserve_bytes = uint64_t{4} << 20;
    /// An old segment is retained while the later ones total less than `keep_bytes`, or while its
    /// newest record is younger than `keep_ms`. 0 disables either rule.
    uint64_t keep_bytes = 0;
    TimeMs keep_ms = 0;

    /// The reserved space that a record for `use` must leave unused. Logouts have half of
    /// `reserve_bytes` to themselves. What they leave is for a new epoch and for the next startup.
    [[nodiscard]] uint64_t SpareBytes(LogUse use) const {
      const uint64_t sixteenths = use == LogUse::kOrdinary ? 13 : use == LogUse::kBegun ? 9 : 1;
      return reserve_bytes / 16 * sixteenths;
    }
    /// The space to keep reserved beyond the written bytes.
    [[nodiscard]] uint64_t AheadBytes() const { return reserve_bytes + SpareBytes(LogUse::kBegun); }
  };
  using Done = DiskFile::Done;
  using WriteDone = DiskFile::PartsDone;

  /// Calls `space_changed` whenever a reservation succeeds or fails.
  WalWriter(Disk& disk, Options options, std::function<void()> space_changed);
  ~WalWriter();
  WalWriter(const WalWriter&) = delete;
  WalWriter& operator=(const WalWriter&) = delete;

  /// Continues the recovered log in a new, durable segment that starts at record `first`. Reserves
  /// no space yet. If the last segment has kept its space, the log continues there instead. Blocks.
  [[nodiscard]] Result<void> StartNow(const WalEnd& end, uint64_t first);

  // The write path. One Sync may run concurrently with one other operation.

  /// Appends `batch`. With kSync, the newest segment is then synced.
  ///   precondition  not busy(); with kSync also OnlyNewestUnsynced(), and no Sync is running
  void Write(DiskFile::Parts batch, DiskFile::Then then, WriteDone done);
  /// Whether a Write or NextSegment is running.
  [[nodiscard]] bool busy() const { return busy_; }

  /// Whether the newest segment is full and its predecessor is durable.
  [[nodiscard]] bool WantsNextSegment() const;
  /// Treats the newest segment as full, provided that it contains a record.
  void set_ends_early(bool ends) { ends_early_ = ends && offset_ > kWalHeaderBytes; }
  [[nodiscard]] bool ends_early() const { return ends_early_; }
  /// Starts a new segment at record `first`, with space for `bytes`. On failure, the old segment
  /// stays in use.
  void NextSegment(uint64_t first, uint64_t synced, TimeMs newest_time, uint64_t bytes, Done done);

  /// Makes all previous writes durable, in every segment, along with the file names. One call at a
  /// time. Any error counts as a failed sync.
  void Sync(Done done);
  [[nodiscard]] bool OnlyNewestUnsynced() const { return older_ == nullptr && !names_unsynced_; }

  // Space.

  /// Reserves space for `ahead` pending bytes plus AheadBytes, and `asked` more if available.
  void Reserve(uint64_t ahead, uint64_t asked = 0);
  /// Takes the disk space that Reserve(ahead) will need, so that it cannot fail later. Blocks.
  [[nodiscard]] Result<void> ClaimNow(uint64_t ahead);
  /// The `asked` amount that the last Reserve was denied, or 0. This alone does not set full().
  [[nodiscard]] uint64_t denied() const { return denied_; }
  [[nodiscard]] const std::string& denied_reason() const { return denied_reason_; }
  /// Reserved space beyond the completed writes. While a new segment is being created, this is the
  /// space available in both the old and the new one.
  [[nodiscard]] uint64_t FreeBytes() const;
  [[nodiscard]] bool reserving() const { return reserving_; }
  /// Whether the last Reserve failed. It is retried by the next call and after dropping a segment.
  [[nodiscard]] bool full() const { return full_; }
  [[nodiscard]] const std::string& full_reason() const { return full_reason_; }

  /// Drops the segments that contain only records before `sequence`, unless Options retains them.
  /// Stops once the log is no longer than `target_bytes`. `now` is store time.
  void DropBefore(uint64_t sequence, TimeMs now, uint64_t target_bytes = 0);
  /// Whether the files of dropped segments are still being removed.
  [[nodiscard]] bool is_removing() const { return !removing_.empty(); }
  /// The first record of the segments that Options retains, or UINT64_MAX if there are none.
  [[nodiscard]] uint64_t KeptFrom(TimeMs now) const;
  /// kZeros halves the sync time but doubles the bytes written. For logs that sync every write.
  void set_fill(DiskFile::Fill fill) { fill_ = fill; }
  void set_keep(uint64_t keep_bytes, TimeMs keep_ms);

  /// The total size of the segments, excluding reserved space.
  [[nodiscard]] uint64_t bytes() const { return older_bytes_ + offset_; }
  /// The size of the segments that DropBefore(sequence) leaves at least.
  [[nodiscard]] uint64_t BytesFrom(uint64_t sequence) const;
  /// bytes() plus the reserved space.
  [[nodiscard]] uint64_t allocated_bytes() const { return older_bytes_ + allocated_; }
  /// bytes() plus the segments that this writer has dropped. It never decreases.
  [[nodiscard]] uint64_t cumulative_bytes() const { return dropped_bytes_ + bytes(); }
  /// The oldest record in the log.
  [[nodiscard]] uint64_t first() const { return segments_.front().first; }
  /// The first record of the newest segment.
  [[nodiscard]] uint64_t newest_first() const { return segments_.back().first; }
  [[nodiscard]] size_t segments() const { return segments_.size(); }
  /// The segment that contains or will contain record `sequence`. No value if it was dropped.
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
  [[nodiscard]] Result<void> OpenNewestNow(const WalHeader& header, Disk::Mode mode);
  struct SpaceRequest;
  void RecordSynced(uint64_t end);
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
  std::function<void()> space_changed_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);

  std::deque<Segment> segments_;  // oldest first
  uint64_t older_bytes_ = 0;
  uint64_t dropped_bytes_ = 0;
  DiskFilePtr newest_;
  DiskFilePtr older_;  // the segment before the newest, until it is durable
  bool names_unsynced_ = false;
  uint64_t offset_ = 0;     // where the next batch is written
  uint64_t forgotten_ = 0;  // page cache was released up to this offset
  bool busy_ = false;
  bool ends_early_ = false;
  std::unique_ptr<NewSegment> making_;

  uint64_t allocated_ = 0;  // the end of the space reserved in the newest segment
  // The end of the space from ClaimNow. It is not written to until Reserve has added it to
  // `allocated_`, because a running Reserve may still fill it with zeros.
  uint64_t claimed_ = 0;
  bool can_reserve_ = true;
  DiskFile::Fill fill_ = DiskFile::Fill::kNothing;
  bool reserving_ = false;
  bool full_ = false;
  uint64_t ahead_ = 0;  // `ahead` of the last Reserve
  std::string full_reason_;
  uint64_t denied_ = 0;
  std::string denied_reason_;

  std::deque<std::string> removing_;  // oldest first; the first is being removed
};

}  // namespace cloakroom
