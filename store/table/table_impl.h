#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/table/expiry_wheel.h"
#include "store/table/segment_index.h"
#include "store/table/slab_heap.h"
#include "store/table/table.h"

namespace cloakroom {

/// A sum of deadlines. Each has up to 48 bits, so 64 bits are too few.
__extension__ typedef unsigned __int128 DeadlineSum;

/// The state of a Table, shared by table.cc (mutation), table_scan.cc (iteration), table_expiry.cc,
/// table_upkeep.cc (compaction and draining), table_compress.cc and table_shared.cc.
struct Table::Impl {
  explicit Impl(const Options& given)
      : options(given), index(Locator{given.locate, given.context}) {
    if (given.compacts) heap.DeferHugeFrees();
  }

  Options options;
  SegmentIndex index;
  SlabHeap heap;
  std::unique_ptr<ExpiryWheel> wheel;       // created with the first deadline
  std::unique_ptr<uint32_t[]> slot_counts;  // created with the first entry
  size_t size = 0;
  size_t compressed_size = 0;
  size_t shared_size = 0;
  size_t with_deadline = 0;
  DeadlineSum deadline_sum = 0;
  uint32_t drain_from = 0;
  uint32_t lines_fetched = 4;  // cache lines per block that PrefetchEntry fetches
  size_t check_above = 0;      // stale timers are dropped only above this timer count

  [[nodiscard]] Position Locate(const Entry& entry) const { return index.locator()(entry); }

  void RecordBlockSize();
  Block Lengthen(Block old, size_t value_bytes);
  [[nodiscard]] Block Successor(const Entry& entry, size_t kept, size_t value_bytes,
                                ValueForm form);
  Entry* Succeed(const KeyRef& key, Entry* entry, Block block);
  /// Removes `entry` from the compression statistics, if it is compressed.
  void Uncount(const Entry& entry) {
    if (entry.compressed()) [[unlikely]]
      UncountCompressed(entry);
  }
  void CountCompressed(const Entry& entry);
  void UncountCompressed(const Entry& entry);

  [[nodiscard]] bool Shares(ValueType type, size_t value_bytes) const {
    return value_bytes > Entry::kShortValueMax && type == ValueType::kString &&
           options.shares_strings;
  }
  [[nodiscard]] SharedValue& NewShared(size_t value_bytes);
  /// Allocates an entry that points to `value`.
  [[nodiscard]] Block NewSharing(std::string_view key, Encoding encoding, SharedValue& value,
                                 size_t value_bytes);
  void ResizeShared(Entry& entry, size_t value_bytes);
  void Release(SharedValue& value);
  /// Frees the block of an entry that has left the index, and releases its SharedValue.
  void Free(PlaceWord word) {
    Entry* const entry = EntryOf(word);
    if (entry->is_shared()) [[unlikely]] {
      Release(*entry->shared());
      --shared_size;
    }
    heap.Free({entry, KindOf(word)});
  }

  /// Visits the entries that match `timer`, in every segment that its prefix spans.
  template <typename Visit>
  void ForTimer(WheelTimer timer, Visit visit) const;

  void AddTimer(WheelTimer timer, TimeMs at) { wheel->Add(timer, at); }
  /// Removes `deadline` from the statistics, when it is cleared or its entry is erased.
  void ForgetDeadline(TimeMs deadline) {
    --with_deadline;
    deadline_sum -= static_cast<uint64_t>(deadline);
  }
  void FireTimer(WheelTimer timer, TimeMs now, FunctionRef<void(const KeyRef&, Entry*)> expire);
  void KeepTimer(WheelTimer timer);
  [[nodiscard]] bool TimersAreStale() const;
  /// Checks about `budget` timers and drops the stale ones. Returns false if more remain.
  bool CheckTimers(size_t budget);
  void AssistCheck();
  void PrefetchTimers(const WheelTimer* timers, size_t count) const;
};

template <typename Visit>
void Table::Impl::ForTimer(WheelTimer timer, Visit visit) const {
  const uint64_t start = TimerPrefix(timer);
  uint64_t prefix = start;
  do {
    const IndexWord word = index.Lookup(prefix);
    if (word.IsSegment() &&
        SegmentIndex::SearchIn(word, TimerBucket(timer), TimerTag(timer), visit))
      return;
    if (word.depth() <= kTimerPrefixBits) return;
    prefix += word.depth() == 64 ? 1 : uint64_t{1} << (64 - word.depth());
  } while (prefix != 0 && RangeStart(prefix, kTimerPrefixBits) == start);
}

}  // namespace cloakroom
