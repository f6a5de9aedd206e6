#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/random_bits.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/table/entry.h"

namespace cloakroom {

class CompressedValues;
class TableCapture;
struct Block;

/// A hash table for one database, the sessions, or one large collection. It combines the index (see
/// segment_index.h), a slab heap for the entries, and an expiry wheel. The index grows segment by
/// segment, so no call rehashes more than one.
///
/// Pointers to entries are valid until the next mutating call on this table.
class Table {
 public:
  struct Options {
    bool count_slots = true;      // count the entries of each slot (64 KiB once used)
    bool expires = true;          // use an expiry wheel; if false, deadlines are only stored
    bool compacts = false;        // the owner calls Compact, so huge blocks are freed lazily
    bool shares_strings = false;  // each string above Entry::kShortValueMax has a SharedValue
    /// Computes the position of an entry's key. Needed when blocks move and segments split.
    Position (*locate)(const void* context, std::string_view key) = nullptr;
    const void* context = nullptr;
    CompressedValues* compressed = nullptr;  // nullptr: no entry is ever compressed
  };

  explicit Table(const Options& options);
  ~Table();
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  /// Returns the entry for `key`, even if expired, or nullptr. O(1), at most two cache misses.
  [[nodiscard]] Entry* Find(const KeyRef& key) const;

  /// Visits the entries that match `at`: the intended one if it exists, and rarely others. `visit`
  /// must not change the table.
  void ForEachAt(const BriefPosition& at, FunctionRef<void(Entry*)> visit) const;

  /// Two-stage prefetch for a group of commands: first the buckets of all keys, then the entries
  /// that their tags point to.
  void PrefetchBucket(const Position& position) const;
  void PrefetchEntry(const Position& position) const;

  /// Sizes the index for `count` evenly spread entries, so that few segments split while they are
  /// added. O(count). Precondition: the table has never had an entry.
  void Reserve(size_t count);

  /// Adds an entry with an uninitialized value and no deadline. Precondition: `key` is absent.
  Entry* Insert(const KeyRef& key, ValueType type, Encoding encoding, size_t value_bytes);
  /// Adds an entry that points to the SharedValue of `source`, which may be in another table.
  /// O(1). Precondition: `key` is absent.
  Entry* InsertSharing(const KeyRef& key, const Entry& source);

  /// Resizes the value of `entry` to `value_bytes`. Keeps the header, the key and the first
  /// min(old, new) bytes of the value. The block may move, and a value with readers is copied.
  /// O(1) and the copy.
  ///   precondition  the entry is not compressed
  Entry* Resize(const KeyRef& key, Entry* entry, size_t value_bytes);

  /// Sets or clears the deadline of `entry`, and updates the wheel. A later deadline costs one
  /// store. An earlier one adds a timer to the wheel.
  void SetDeadline(const KeyRef& key, Entry* entry, TimeMs deadline);

  /// Frees the entry's block. The caller must have freed what the value points to.
  void Erase(const KeyRef& key, Entry* entry);

  // Compression. For `kept`, see CompressedValues. Functions that return the entry may move it.

  /// Compresses a plain value if that saves a fifth. Otherwise marks it as incompressible.
  Entry* Compress(const KeyRef& key, Entry* entry, size_t kept, uint8_t dictionary);
  /// Decompresses a value.
  Entry* Expand(const KeyRef& key, Entry* entry, size_t kept);
  /// Replaces the uncompressed prefix of a compressed value.
  Entry* ReplaceKept(const KeyRef& key, Entry* entry, size_t kept, std::string_view bytes);
  /// Call this before overwriting the whole value of a possibly compressed entry. The value's bytes
  /// are undefined afterwards.
  void WillReplace(const KeyRef& key, Entry& entry) {
    if (entry.compressed()) [[unlikely]]
      DropCompressed(key, entry);
  }
  /// Copies a possibly compressed value into `to`, a new entry of this table with equal value_size.
  void CopyValue(const Entry& from, Entry& to);
  /// Whether any entry is compressed. If so, drain the table, or its dictionaries are never freed.
  [[nodiscard]] bool HasCompressed() const;
  /// Visits the other entries on the page of `entry`. `visit` must not change the table.
  void ForEachOnPage(const KeyRef& key, const Entry& entry,
                     FunctionRef<void(const Entry&)> visit) const;

  /// Call this before changing the value of `key` in place, and before changing or detaching
  /// anything needed to read it. Insert, Resize, SetDeadline and Erase call it themselves. Costs
  /// one branch when no capture is running.
  void WillChange(const KeyRef& key) {
    if (capture_ != nullptr) [[unlikely]]
      NotifyCapture(key.position);
  }
  /// Whether a TableCapture still reads this table. If so, it must not be drained or destroyed.
  [[nodiscard]] bool captured() const { return capture_ != nullptr; }

  [[nodiscard]] size_t size() const;
  /// The number of entries in `slot`.
  [[nodiscard]] uint32_t SlotSize(uint32_t slot) const;
  /// The number of entries with a deadline, and their mean deadline (0 if there are none).
  [[nodiscard]] size_t WithDeadline() const;
  [[nodiscard]] TimeMs MeanDeadline() const;

  /// Visits all entries, much faster than a scan. `visit` must not change the table.
  void ForEach(FunctionRef<void(const Entry&)> visit) const;
  /// Visits the entries of one home bucket and returns the next cursor. A scan starts and ends at
  /// cursor 0. An entry that is present throughout the scan is visited at least once, however the
  /// table changes. Cursors are below 2^53. `visit` must not change the table.
  uint64_t Scan(uint64_t cursor, FunctionRef<void(Entry&)> visit) const;
  /// Like Scan, for one slot. Cursors are valid only for that slot.
  uint64_t ScanSlot(uint32_t slot, uint64_t cursor, FunctionRef<void(Entry&)> visit) const;
  static constexpr unsigned kSlotOfCursorShift = 39;
  /// Like Scan, for `slots`. A cursor's high bits hold the slot at which to continue, so it may
  /// also come from Scan or from another process. Steps end at slot boundaries, except in large
  /// slots, which a table with a different hash seed rescans from their start.
  ///   stops      return a cursor to the first slot outside `slots`, instead of skipping that slot
  ///   hash_seed  distinguishes tables that position their keys differently
  uint64_t ScanSlots(const SlotSet& slots, bool stops, uint64_t hash_seed, uint64_t cursor,
                     FunctionRef<void(Entry&)> visit) const;
  /// Reads one segment, and visits exactly the entries of `slots` whose Position::Prefix is in
  /// [from, result). Returns 0 at the end of the table. Requires `count_slots`.
  uint64_t ScanSegment(const SlotSet& slots, uint64_t from,
                       FunctionRef<void(const Entry&)> visit) const;
  /// The cursor of the first slot at or after `cursor` that is not in `slots`, or 0 if none.
  [[nodiscard]] static uint64_t CursorAfterRun(const SlotSet& slots, uint64_t cursor);

  /// A nearly uniformly random entry, or nullptr if the table is empty.
  [[nodiscard]] Entry* Pick(RandomBits random) const;
  /// Fills `picked` with a random entry and those that are stored after it, which costs a single
  /// cache miss. Each is as likely as with Pick. Returns how many it found: none only if empty.
  [[nodiscard]] size_t PickRun(RandomBits random, std::span<const Entry*> picked) const;

  /// A random entry with a deadline, or nullptr. If such entries are rare, it samples the expiry
  /// wheel, which is biased against entries in crowded time buckets.
  [[nodiscard]] Entry* PickExpiring(RandomBits random);

  /// Calls `expire` for each entry whose deadline is at or before `now`. `expire` must either Erase
  /// the entry or extend it with SetDeadline. Its key argument points into the entry. Call this in
  /// every event-loop iteration, because the wheel files new deadlines relative to the latest
  /// `now`.
  ///   budget   the maximum number of timers to process
  ///   returns  false if more are due
  ///   cost     O(1) if nothing is due
  bool FireDue(TimeMs now, size_t budget, FunctionRef<void(const KeyRef&, Entry*)> expire);

  /// The earliest time at which FireDue may have work. kNoDeadline: no entry has a timer.
  [[nodiscard]] TimeMs NextDue() const;

  /// Evacuates sparse slab pages, merges sparse segments, and releases the pages of erased huge
  /// blocks. Processes about `budget` blocks or pages. Returns false if work remains.
  bool Compact(size_t budget);
  /// Marks rarely changing pages for Compact to fill more densely. Call about ten times per second.
  void MarkStablePages();

  /// Frees up to `budget` entries of a discarded table, in any order. `release` is called on each
  /// entry first, to free what its value points to, and must not call the table. Returns true once
  /// the table is empty and its huge blocks are freed.
  bool Drain(size_t budget, FunctionRef<void(Entry*)> release);

  /// Like Drain, but faster, because it does not read the entries. Precondition: none is
  /// compressed, shared or has a timer, and none points to anything.
  bool Discard(size_t budget);

  struct Memory {
    size_t index_bytes = 0;  // segments, directories, slot counts
    size_t slab_bytes = 0;   // slab pages, including their free space
    size_t block_bytes = 0;  // blocks in use, from slabs or malloc
    size_t large_bytes = 0;  // blocks from malloc
    size_t wheel_bytes = 0;
    size_t freeing_bytes = 0;  // the part of large_bytes that is being released
    [[nodiscard]] size_t Total() const {
      return index_bytes + slab_bytes + large_bytes + wheel_bytes;
    }
    /// Memory excluding the free space in slab pages.
    [[nodiscard]] size_t InUse() const { return index_bytes + block_bytes + wheel_bytes; }
    Memory& operator+=(const Memory& part);
    Memory& operator-=(const Memory& part);
  };
  /// O(1).
  [[nodiscard]] Memory memory() const;
  /// Recomputes Memory::block_bytes for tests, excluding erased blocks not yet released. O(size).
  [[nodiscard]] size_t CountBlockBytes() const;

 private:
  friend class TableCapture;
  Entry* Link(const KeyRef& key, Block block);
  void NotifyCapture(const Position& position);
  void DropCompressed(const KeyRef& key, Entry& entry);

  struct Impl;
  std::unique_ptr<Impl> impl_;
  TableCapture* capture_ = nullptr;
};

}  // namespace cloakroom
