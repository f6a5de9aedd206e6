#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "store/base/time.h"
#include "store/sessions/value/session_counts.h"

namespace cloakroom {

/// A histogram of sessions by deadline, exact to the millisecond. It counts expired sessions
/// without reading them. A deadline takes about 7 bytes for one session, and about 20 for
/// thousands. A change is O(log n).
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
  };
  using Chunks = std::map<Key, Chunk>;  // by a lower bound of their keys, with the same high bits

  /// Decodes the sums of the key at `index`, and advances `index` to the next key.
  static SessionCounts Read(const Chunk& chunk, size_t& index);
  /// Adds to the sums of a key, modulo 2^64.
  void Change(Key key, uint64_t sessions, uint64_t bytes);
  /// Splits, merges or erases a chunk whose size has changed.
  void Rebalance(Chunks::iterator at);
  /// Sets a chunk's capacity to slightly more than `size` cells. 0 frees the cells.
  void Reserve(Chunk& chunk, size_t size);

  /// Caches the sum of the sessions that LiveAt found expired. Change keeps it up to date.
  struct Prefix {
    SessionCounts sum;  // of the keys below `end`
    Key end = 0;
    Key next = UINT64_MAX;  // there is no key in [end, next)
  };
  void ExtendExpired(Key end) const;

  size_t& memory_bytes_;
  Chunks chunks_;
  SessionCounts total_;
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
