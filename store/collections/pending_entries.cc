#include "store/collections/pending_entries.h"

#include <algorithm>
#include <utility>

#include "store/base/byte_buffer.h"

namespace cloakroom {

PendingEntries::Place PendingEntries::Find(StreamId id, uint32_t consumer) const {
  if (size() == 0) return {};
  const auto is_after = [&, rank = Rank(consumer)](const char* item) {
    const PendingEntry entry = EntryOf(item);
    return Rank(entry.consumer) != rank ? entry.consumer > rank : entry.id > id;
  };
  // Most acknowledgements are for the oldest entries, and most deliveries follow the newest.
  ItemRun run;
  if (sorted_ == Sorted::kById) {
    run = tree_->LeafAt(0);
    if (EntryOf(ItemAt(run, run.count - 1)).id < id) {
      run = tree_->LeafAt(size() - 1);
      if (is_after(ItemAt(run, 0))) run = {};
    }
  }
  if (run.count == 0)
    run = tree_->LeafBefore(KeyFor(id, consumer),
                            [&](std::string_view item) { return !is_after(item.data()); });
  size_t at = 0;  // the last item that is not after the wanted one, or else the first
  if (run.count > 1 && !is_after(ItemAt(run, 1)))
    for (size_t left = run.count; left > 1; left -= left / 2)
      at += is_after(ItemAt(run, at + left / 2)) ? 0 : left / 2;
  const PendingEntry entry = EntryOf(ItemAt(run, at));
  if (entry.id == id && Rank(entry.consumer) == Rank(consumer)) return {run.first + at, entry};
  return {run.first + at + (is_after(ItemAt(run, at)) ? 0 : 1)};
}

void PendingEntries::Insert(size_t index, const PendingEntry& entry) {
  tree_->Insert(index, {reinterpret_cast<const char*>(&entry), kItemBytes});
}

bool PendingEntries::IsAfterAll(const PendingEntry& entry) const {
  if (size() == 0) return true;
  const ItemRun run = tree_->LeafAt(size() - 1);
  const PendingEntry last = EntryOf(ItemAt(run, run.count - 1));
  return std::pair(Rank(last.consumer), last.id) < std::pair(Rank(entry.consumer), entry.id);
}

void PendingEntries::InsertSorted(std::span<const PendingEntry> entries) {
  constexpr size_t kRunBytes = 16 << 10;
  for (; !entries.empty() && !IsAfterAll(entries[0]); entries = entries.subspan(1))
    Insert(Find(entries[0].id, entries[0].consumer).index, entries[0]);
  ByteBuffer compact;
  for (const PendingEntry& each : entries) {
    compact.AppendSized({reinterpret_cast<const char*>(&each), kItemBytes});
    if (compact.size() < kRunBytes && &each != &entries.back()) continue;
    tree_->Append(compact.view());
    compact.Clear();
  }
}

void PendingEntries::EraseAllOf(uint32_t consumer) {
  tree_->EraseIf(
      [consumer](std::string_view item) { return EntryOf(item.data()).consumer == consumer; });
}

/// Keys never decrease along the sequence. The tree compares the items of equal keys.
double PendingEntries::KeyFor(StreamId id, uint32_t consumer) const {
  constexpr double kKeyMax = 0x1p42;
  return Rank(consumer) * kKeyMax + std::min(id.SortKey(), kKeyMax);
}

double PendingEntries::KeyOf(std::string_view item) const {
  const PendingEntry entry = EntryOf(item.data());
  return KeyFor(entry.id, entry.consumer);
}

}  // namespace cloakroom
