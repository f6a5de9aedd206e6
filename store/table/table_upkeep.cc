#include <algorithm>
#include <cstring>

#include "store/table/table_impl.h"

namespace cloakroom {

bool Table::Compact(size_t budget) {
  Impl& t = *impl_;
  t.RecordBlockSize();
  budget = t.heap.FreeDeferred(budget);
  t.index.Merge(budget);
  budget = t.index.Gather(budget);
  for (; budget > 0; --budget) {
    const Block old = t.heap.NextToMove();
    if (old.at == nullptr) break;
    const auto* entry = static_cast<const Entry*>(old.at);
    const Segment::Place place = t.index.PlaceOf(t.Locate(*entry), entry);
    const size_t bytes = SlabHeap::Capacity(old);
    const Block fresh = t.heap.Allocate(bytes);
    std::memcpy(fresh.at, old.at, bytes);
    place.Store(MakePlaceWord(fresh.at, fresh.kind) | (place.Load() & kDisplaced));
    t.heap.Free(old);
  }
  t.CheckTimers(budget);
  return !t.heap.Sparse() && !t.heap.HasDeferredFrees() && !t.index.NeedsMerge() &&
         !t.index.NeedsGather() && !(t.wheel && (t.wheel->InPass() || t.TimersAreStale()));
}

void Table::MarkStablePages() { impl_->heap.MarkStablePages(); }

bool Table::Drain(size_t budget, FunctionRef<void(Entry*)> release) {
  CHECK(!captured());
  Impl& t = *impl_;
  t.heap.DeferHugeFrees();
  t.slot_counts.reset();
  if (t.wheel) {
    if (!t.wheel->Clear(budget)) return false;
    t.wheel.reset();
  }
  for (; budget > 0; --budget) {
    const PlaceWord word = t.index.TakeAny(t.drain_from);
    if (word == 0) break;
    Entry* entry = EntryOf(word);
    release(entry);
    t.Uncount(*entry);
    if (entry->deadline() != kNoDeadline) t.ForgetDeadline(entry->deadline());
    t.Free(word);
    --t.size;
  }
  (void)t.heap.FreeDeferred(budget);
  return t.size == 0 && !t.heap.HasDeferredFrees();
}

bool Table::Discard(size_t budget) {
  constexpr size_t kUnitsAPage = 64;
  Impl& t = *impl_;
  CHECK(!captured() && !t.wheel && t.compressed_size + t.shared_size == 0);
  t.heap.DeferHugeFrees();
  for (; budget > 0; --budget, --t.size) {
    const PlaceWord word = t.index.TakeAny(t.drain_from);
    if (word == 0) break;
    if (KindOf(word) == BlockKind::kMalloc) t.heap.Free({EntryOf(word), BlockKind::kMalloc});
  }
  budget = t.heap.FreeDeferred(budget);
  return t.size == 0 && !t.heap.HasDeferredFrees() &&
         t.heap.FreePages((budget + kUnitsAPage - 1) / kUnitsAPage);
}

}  // namespace cloakroom
