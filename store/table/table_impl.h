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

/// The parts of a table. table.cc changes entries, table_scan.cc reads them all,
/// table_expiry.cc keeps and fires the wheel, table_upkeep.cc compacts and drains,
/// table_compress.cc changes the form of values.
struct Table::Impl {
  explicit Impl(const Options& given)
      : options(given), index(Locator{given.locate, given.context}) {
    if (given.compacts) heap.DeferHugeFrees();
  }

  Options options;
  SegmentIndex index;
  SlabHeap heap;
  std::unique_ptr<ExpiryWheel> wheel;       // made with the first deadline
  std::unique_ptr<uint32_t[]> slot_counts;  // made with the first entry
  size_t size = 0;
  size_t compressed_size = 0;
  size_t with_deadline = 0;
  DeadlineSum deadline_sum = 0;
  uint32_t drain_from = 0;
  uint32_t lines_fetched = 4;  // how many lines of a block PrefetchEntry fetches
  size_t check_above = 0;  // stale timers are weeded out only if there are more timers than this

  [[nodiscard]] Position Locate(const Entry& entry) const { return index.locator()(entry); }

  void NoteBlockSize();
  Block Lengthen(Block old, size_t value_bytes);
  [[nodiscard]] Block Successor(const Entry& entry, size_t kept, size_t value_bytes,
                                ValueForm form);
  Entry* Succeed(const KeyRef& key, Entry* entry, Block block);
  /// Takes an entry out of the counts of compressed ones, if it is one.
  void Uncount(const Entry& entry) {
    if (entry.compressed()) [[unlikely]]
      UncountCompressed(entry);
  }
  void CountCompressed(const Entry& entry);
  void UncountCompressed(const Entry& entry);

  /// Visits the entries that `timer` may mean, in every segment that holds its prefixes.
  template <typename Visit>
  void ForTimer(WheelTimer timer, Visit visit) const;

  void AddTimer(WheelTimer timer, TimeMs at) { wheel->Add(timer, at); }
  /// Takes `deadline` out of the counts, because its entry is erased or loses it.
  void ForgetDeadline(TimeMs deadline) {
    --with_deadline;
    deadline_sum -= static_cast<uint64_t>(deadline);
  }
  void FireTimer(WheelTimer timer, TimeMs now, FunctionRef<void(const KeyRef&, Entry*)> expire);
  void KeepTimer(WheelTimer timer);
  [[nodiscard]] bool TimersAreStale() const;
  /// Checks about `budget` timers, and drops the stale ones. False: more timers must be checked.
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
