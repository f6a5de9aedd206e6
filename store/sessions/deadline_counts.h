#pragma once

#include <absl/container/btree_map.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "store/base/time.h"
#include "store/sessions/value/session_counts.h"

namespace cloakroom {

/// A histogram of sessions by deadline, exact to the millisecond. It counts expired sessions
/// without reading them. A deadline takes about 7 bytes for one session, and about 20 for
/// thousands. A change is O(log n), amortized.
class DeadlineCounts {
 public:
  /// Adds its allocations to `memory_bytes`, which must outlive the histogram.
  explicit DeadlineCounts(size_t& memory_bytes) : memory_bytes_(memory_bytes) {}
  DeadlineCounts(DeadlineCounts&& other) noexcept;
  DeadlineCounts& operator=(DeadlineCounts&&) = delete;
  ~DeadlineCounts() { Clear(); }

  /// Replaces `before`, which must have been added, with `after`. Either may be empty.
  void Replace(const CountedSession& before, const CountedSession& after);
  /// Removes a few hundred deadlines from this histogram and from `whole`, which includes it.
  void DrainFrom(DeadlineCounts& whole);
  void Clear();

  [[nodiscard]] const SessionCounts& total() const { return total_; }
  /// Counts the sessions whose deadline is after `time`. Takes one step per few hundred
  /// deadlines since the previous call's `time`, or since 0 if `time` has decreased.
  [[nodiscard]] SessionCounts LiveAt(TimeMs time) const;

 private:
  /// Twice the deadline, plus 1 for anonymous sessions.
  using Key = uint64_t;
  static constexpr uint32_t kOffsetBits = 28;
  static constexpr uint32_t kSessionsBits = 4;
  static constexpr uint32_t kBytesBits = 16;
  static constexpr Key kOffsetMask = (Key{1} << kOffsetBits) - 1;

  /// The sums of one key. Larger sums continue in the next cells, least significant bits first.
  struct [[gnu::packed]] Cell {
    uint32_t offset : kOffsetBits;  // the low bits of the key
    uint32_t sessions : kSessionsBits;
    uint16_t bytes;
  };
  /// Sorted cells whose keys have the same high bits. Never empty.
  struct Chunk {
    std::vector<Cell> cells;
    SessionCounts sum;
    uint32_t lowest = 0;  // the offsets of the first and the last cell
    uint32_t highest = 0;

    void RecordRange() {
      lowest = cells.front().offset;
      highest = cells.back().offset;
    }
    /// Where `offset` would be if the cells were spread evenly. Reads no cell.
    [[nodiscard]] size_t Guess(Key offset) const;
    /// The index of the first cell whose offset is at least `offset`.
    [[nodiscard]] size_t FirstCellFrom(Key offset) const;
    /// Decodes the sums of the key at `index`, and advances `index` to the next key.
    SessionCounts Read(size_t& index) const;
  };
  /// By a lower bound of their keys, with the same high bits.
  using Chunks = absl::btree_map<Key, std::unique_ptr<Chunk>>;

  /// An addition to the sums of a key, modulo 2^64.
  struct Change {
    Key key = 0;
    uint64_t sessions = 0;
    uint64_t bytes = 0;
  };
  /// Adds `change` to the total, and to the pending changes.
  void Add(const Change& change);
  /// Moves the pending changes into the chunks.
  void StorePending();
  /// The chunk for `key`, or the end if there is none yet.
  [[nodiscard]] Chunks::iterator ChunkOf(Key key);
  /// Applies a change to the chunk that ChunkOf has returned.
  void Store(const Change& change, Chunks::iterator at);
  /// Splits, merges or erases a chunk whose size has changed.
  void Rebalance(Chunks::iterator at);
  /// Sets a chunk's capacity to slightly more than `size` cells. 0 frees the cells.
  void Reserve(Chunk& chunk, size_t size);

  /// Caches the sum of the sessions that LiveAt found expired. Store keeps it up to date.
  struct Prefix {
    SessionCounts sum;  // of the chunks' keys below `end`
    Key end = 0;
    Key next = UINT64_MAX;  // there is no key in [end, next)
  };
  void ExtendExpired(Key end) const;

  size_t& memory_bytes_;
  Chunks chunks_;
  SessionCounts total_;
  /// Changes that are in the total, but not yet in the chunks. They are stored in batches, whose
  /// cache misses overlap, so a single change searches nothing.
  std::vector<Change> pending_;
  Key pending_min_ = UINT64_MAX;  // the lowest key in `pending_`
  size_t newest_ = 0;             // the pending change that last added a session, if it exists
  mutable Prefix expired_;
};

/// Counts a namespace's tombstones by expiry time, since a tombstone does not store its namespace.
/// Lifetimes are rounded up by at most a sixteenth, so memory does not grow with the count.
class TombstoneCount {
 public:
  void Add(uint64_t count, TimeMs until, TimeMs now);
  /// The number of tombstones that are unexpired at `now`. `now` must never decrease.
  [[nodiscard]] uint64_t At(TimeMs now);

 private:
  std::map<TimeMs, uint64_t> by_end_;
  uint64_t total_ = 0;
};

}  // namespace cloakroom
