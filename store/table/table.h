#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/base/random_bits.h"
#include "store/base/slot_set.h"
#include "store/base/time.h"
#include "store/table/entry.h"

namespace cloakroom {

class CompressedValues;
class TableCapture;

/// The entries of one database, of the sessions, or of one large collection. A table consists of
/// the hash index, the slabs that hold the blocks, and the expiry wheel. segment_index.h has a
/// picture. The index grows by segments: no call moves the entries of more than one.
///
/// Pointers to entries are valid until the next mutating call on this table.
class Table {
 public:
  struct Options {
    bool count_slots = true;  // count the entries of each slot (64 KiB once used)
    bool expires = true;      // have an expiry wheel; false: deadlines are only stored
    bool compacts = false;    // the owner calls Compact, so huge blocks may be freed in slices
    /// Computes the position of an entry's key. Needed when blocks move and segments split.
    Position (*locate)(const void* context, std::string_view key) = nullptr;
    const void* context = nullptr;
    CompressedValues* compressed = nullptr;  // nullptr: no entry is ever compressed
  };

  explicit Table(const Options& options);
  ~Table();
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  /// The entry of `key`, dead or alive, or nullptr. O(1), at most two cache misses.
  [[nodiscard]] Entry* Find(const KeyRef& key) const;

  /// Visits the entries that may be at `at`: the one that is meant, if it exists, and hardly ever
  /// another. `visit` must not change the table.
  void ForEachAt(const BriefPosition& at, FunctionRef<void(Entry*)> visit) const;

  /// Prefetch in two steps for a turn: first the bucket lines of many keys, then the blocks that
  /// their tags point to.
  void PrefetchBucket(const Position& position) const;
  void PrefetchEntry(const Position& position) const;

  /// Adds an entry with a value of `value_bytes`, whose contents are undefined, and without a
  /// deadline. Precondition: `key` is absent.
  Entry* Insert(const KeyRef& key, ValueType type, Encoding encoding, size_t value_bytes);

  /// Resizes the value of `entry` to `value_bytes`. Keeps the header, the key and the first
  /// min(old, new) bytes of the value. The block may move. O(1) and the copy.
  ///   precondition  the entry is not compressed
  Entry* Resize(const KeyRef& key, Entry* entry, size_t value_bytes);

  /// Sets or clears the deadline of `entry`, and updates the wheel. A later deadline costs one
  /// store. An earlier one adds a timer to the wheel.
  void SetDeadline(const KeyRef& key, Entry* entry, TimeMs deadline);

  /// Frees the entry's block. The caller must have freed what the value points to.
  void Erase(const KeyRef& key, Entry* entry);

  // Compressed values. `kept` is as in CompressedValues. Functions that return the entry move it.

  /// Compresses a plain value if that saves a fifth. Otherwise marks it as incompressible.
  Entry* Compress(const KeyRef& key, Entry* entry, size_t kept, uint8_t dictionary);
  /// Makes a compressed value plain.
  Entry* Expand(const KeyRef& key, Entry* entry, size_t kept);
  /// Replaces the kept bytes of a compressed value.
  Entry* ReplaceKept(const KeyRef& key, Entry* entry, size_t kept, std::string_view bytes);
  /// Call this before the value of an entry that may be compressed is replaced as a whole. Its
  /// bytes are undefined afterwards.
  void WillReplace(const KeyRef& key, Entry& entry) {
    if (entry.compressed()) [[unlikely]]
      DropCompressed(key, entry);
  }
  /// Copies a value in any form into `to`, a new entry of this table with the same value_size.
  void CopyValue(const Entry& from, Entry& to);
  /// Whether any entry is compressed. Such a table must be drained, or its dictionaries stay.
  [[nodiscard]] bool HasCompressed() const;
  /// Visits the other entries on the page of `entry`. `visit` must not change the table.
  void ForEachOnPage(const KeyRef& key, const Entry& entry,
                     FunctionRef<void(const Entry&)> visit) const;

  /// Call this before the value of `key` changes in place. Call it also before anything that is
  /// needed to read the value changes or is set aside. Insert, Resize, SetDeadline and Erase call
  /// it themselves. It costs a branch while no capture runs.
  void WillChange(const KeyRef& key) {
    if (capture_ != nullptr) [[unlikely]]
      NotifyCapture(key.position);
  }
  /// Whether a TableCapture still reads this table. If so, it must not be drained or destroyed.
  [[nodiscard]] bool captured() const { return capture_ != nullptr; }

  [[nodiscard]] size_t size() const;
  /// How many entries of `slot` there are.
  [[nodiscard]] uint32_t SlotSize(uint32_t slot) const;
  /// How many entries have a deadline, and the mean of those deadlines. 0: none has one.
  [[nodiscard]] size_t WithDeadline() const;
  [[nodiscard]] TimeMs MeanDeadline() const;

  /// Visits the entries of the next home bucket from `cursor` on, and returns the next cursor. A
  /// scan begins and ends at 0. An entry that stays in the table during a whole scan is visited at
  /// least once, whatever else grows, shrinks or moves. Cursors are below 2^53. `visit` must not
  /// change the table.
  uint64_t Scan(uint64_t cursor, FunctionRef<void(Entry&)> visit) const;
  /// Scans the entries of one slot. Its cursors are for the same slot only. See Scan.
  uint64_t ScanSlot(uint32_t slot, uint64_t cursor, FunctionRef<void(Entry&)> visit) const;
  static constexpr unsigned kSlotOfCursorShift = 39;
  /// Scans the entries of `slots`. A cursor begins with the slot at which it continues. It may come
  /// from Scan, or from the table of another process: a step ends at the end of a slot, unless the
  /// slot is large. A table with another hash begins such a slot anew.
  ///   stops      whether the scan stops before a slot that is not in `slots`: then the cursor that
  ///              it returns leads there. Otherwise it goes on behind that slot
  ///   hash_seed  tells apart tables whose keys have different positions
  uint64_t ScanSlots(const SlotSet& slots, bool stops, uint64_t hash_seed, uint64_t cursor,
                     FunctionRef<void(Entry&)> visit) const;
  /// Visits exactly the entries of `slots` whose Position::Prefix is at least `from` and below the
  /// result. Reads one segment. A result of 0 means the end of the table. Needs `count_slots`.
  uint64_t ScanSegment(const SlotSet& slots, uint64_t from,
                       FunctionRef<void(const Entry&)> visit) const;
  /// The cursor of the first slot from `cursor` on that is not among `slots`. 0: there is none.
  [[nodiscard]] static uint64_t CursorAfterRun(const SlotSet& slots, uint64_t cursor);

  /// A random entry, or nullptr if the table is empty. Each entry is nearly as likely as any other.
  [[nodiscard]] Entry* Pick(DrawBits draw) const;

  /// A random entry that has a deadline, or nullptr if there is none. If few entries have one, it
  /// is drawn from the expiry wheel. Then an entry that shares its time bucket with many is less
  /// likely.
  [[nodiscard]] Entry* PickExpiring(DrawBits draw);

  /// Calls `expire` for each entry whose deadline is at or before `now`. `expire` must Erase the
  /// entry, or change it so that it lives on and call SetDeadline. The key that it gets is a view
  /// into the entry.
  ///   budget   how many timers to process at most
  ///   returns  false if more are due
  ///   cost     O(1) if nothing is due
  /// Call it each turn, even if nothing is due: the wheel files new deadlines relative to the
  /// newest `now`.
  bool FireDue(TimeMs now, size_t budget, FunctionRef<void(const KeyRef&, Entry*)> expire);

  /// The earliest time at which FireDue may have work. kNoDeadline: no entry has a timer.
  [[nodiscard]] TimeMs NextDue() const;

  /// Moves blocks out of half-empty slab pages, merges sparse segments, and gives back the pages of
  /// huge blocks that were erased. Takes about `budget` blocks or pages. False: more is left to do.
  bool Compact(size_t budget);
  /// Marks pages that hardly change, so that Compact packs them more densely. Call it about ten
  /// times a second.
  void MarkStablePages();

  /// Frees up to `budget` entries in any order, for a table that was set aside. `release` gets each
  /// entry before that, to free what its value points to, and must not call the table. True: the
  /// table is empty and its huge blocks are freed. False: `budget` is used up.
  bool Drain(size_t budget, FunctionRef<void(Entry*)> release);

  struct Memory {
    size_t index_bytes = 0;  // segments, directories, slot counts
    size_t slab_bytes = 0;   // pages that hold blocks, free places included
    size_t block_bytes = 0;  // blocks in use, in slabs and on their own
    size_t large_bytes = 0;  // blocks that malloc has allocated
    size_t wheel_bytes = 0;
    size_t freeing_bytes = 0;  // the part of large_bytes that is being given back in slices
    /// All memory that is allocated for the table.
    [[nodiscard]] size_t Total() const {
      return index_bytes + slab_bytes + large_bytes + wheel_bytes;
    }
    /// Memory without the free places of slab pages.
    [[nodiscard]] size_t InUse() const { return index_bytes + block_bytes + wheel_bytes; }
    /// The sum over several tables.
    Memory& operator+=(const Memory& part);
    Memory& operator-=(const Memory& part);
  };
  /// O(1).
  [[nodiscard]] Memory memory() const;
  /// Computes Memory::block_bytes from all entries, for tests. Leaves out erased blocks that are
  /// not given back yet. O(all).
  [[nodiscard]] size_t CountBlockBytes() const;

 private:
  friend class TableCapture;
  void NotifyCapture(const Position& position);
  void DropCompressed(const KeyRef& key, Entry& entry);

  struct Impl;
  std::unique_ptr<Impl> impl_;
  TableCapture* capture_ = nullptr;
};

}  // namespace cloakroom
