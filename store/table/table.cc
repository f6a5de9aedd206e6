#include "store/table/table.h"

#include <algorithm>
#include <cstdlib>

#include "store/base/prefetch.h"
#include "store/table/table_impl.h"

namespace cloakroom {

Table::Table(const Options& options) : impl_(std::make_unique<Impl>(options)) {
  CHECK(options.locate != nullptr);
}

// Pages are freed as a whole. Only blocks that malloc has allocated are freed one by one.
Table::~Table() {
  CHECK(capture_ == nullptr);
  if (impl_->heap.malloc_blocks() == 0) return;
  impl_->index.segments().ForEach([this](IndexWord word) {
    word.segment().ForAll([this](const Segment::Place& place, uint32_t) {
      const PlaceWord at = place.Load();
      if (KindOf(at) == BlockKind::kMalloc || (impl_->shared_size > 0 && EntryOf(at)->is_shared()))
        impl_->Free(at);
    });
  });
}

[[gnu::flatten]] Entry* Table::Find(const KeyRef& key) const {
  Entry* found = nullptr;
  impl_->index.Search(key.position, [&](Entry* entry) {
    if (entry->key() == key.bytes) found = entry;
    return found != nullptr;
  });
  return found;
}

void Table::ForEachAt(const BriefPosition& at, FunctionRef<void(Entry*)> visit) const {
  const uint64_t start = at.Prefix();
  uint64_t prefix = start;
  do {
    const IndexWord word = impl_->index.Lookup(prefix);
    if (word.IsSegment())
      SegmentIndex::SearchIn(word, at.Bucket(), at.Tag(), [&](Entry* entry) {
        if (BriefPosition::Of(impl_->Locate(*entry)) == at) visit(entry);
        return false;
      });
    if (word.depth() <= BriefPosition::kPrefixBits) return;
    prefix += word.depth() == 64 ? 1 : uint64_t{1} << (64 - word.depth());
  } while (prefix != 0 && RangeStart(prefix, BriefPosition::kPrefixBits) == start);
}

void Table::PrefetchBucket(const Position& position) const {
  const IndexWord word = impl_->index.Lookup(position.Prefix());
  if (!word.IsSegment()) return;
  const Segment segment = word.segment();
  Prefetch(segment.Line(position.Bucket() & segment.mask()));
}

void Table::PrefetchEntry(const Position& position) const {
  const uint32_t lines = impl_->lines_fetched;
  impl_->index.Search(position, [lines](const Entry* entry) {
    const auto* line = reinterpret_cast<const char*>(entry);
    for (uint32_t i = 0; i < lines; ++i) Prefetch(line + size_t{i} * 64);
    return false;
  });
}

// Prefetch enough cache lines for an average block at any alignment. A cache miss while copying the
// value costs at least 70 ns, and an unnecessary prefetch about 1 ns (bench/PROFILE.md).
void Table::Impl::RecordBlockSize() {
  constexpr size_t kLinesMax = 10;
  const size_t blocks = size + shared_size - heap.malloc_blocks();
  if (blocks == 0) return;
  lines_fetched =
      static_cast<uint32_t>(std::min(heap.slab_used_bytes() / blocks / 64 + 2, kLinesMax));
}

void Table::Reserve(size_t count) { impl_->index.Reserve(count); }

Entry* Table::Insert(const KeyRef& key, ValueType type, Encoding encoding, size_t value_bytes) {
  CHECK(value_bytes <= UINT32_MAX);
  Impl& t = *impl_;
  if (t.Shares(type, value_bytes)) [[unlikely]]
    return Link(key, t.NewSharing(key.bytes, encoding, t.NewShared(value_bytes), value_bytes));
  const Block block = t.heap.Allocate(Entry::BlockBytes(key.bytes.size(), value_bytes));
  static_cast<Entry*>(block.at)->Init(key.bytes, type, encoding,
                                      static_cast<uint32_t>(value_bytes));
  return Link(key, block);
}

/// Adds the new entry in `block` to the index.
Entry* Table::Link(const KeyRef& key, Block block) {
  DCHECK(Find(key) == nullptr);
  WillChange(key);
  auto* const entry = static_cast<Entry*>(block.at);
  impl_->index.Insert(key.position, MakePlaceWord(entry, block.kind));
  if ((++impl_->size & 1023) == 0) impl_->RecordBlockSize();
  if (impl_->options.count_slots) {
    if (!impl_->slot_counts) impl_->slot_counts = std::make_unique<uint32_t[]>(kSlotCount);
    ++impl_->slot_counts[key.position.slot];
  }
  return entry;
}

Entry* Table::Resize(const KeyRef& key, Entry* entry, size_t value_bytes) {
  CHECK(value_bytes <= UINT32_MAX);
  WillChange(key);
  if (entry->form() != ValueForm::kPlain) [[unlikely]] {
    CHECK(!entry->compressed());
    entry->set_form(ValueForm::kPlain);  // The new value may be compressible.
  }
  if (entry->is_shared()) [[unlikely]] {
    impl_->ResizeShared(*entry, value_bytes);
    return entry;
  }
  const Segment::Place place = impl_->index.PlaceOf(key.position, entry);
  const PlaceWord old = place.Load();
  const Block held{entry, KindOf(old)};
  Block block;
  if (value_bytes > Entry::kShortValueMax &&
      (!entry->is_long() || impl_->Shares(entry->type(), value_bytes))) [[unlikely]] {
    block = impl_->Lengthen(held, value_bytes);
  } else {
    const size_t fixed = entry->FixedBytes();
    const size_t used = fixed + std::min<size_t>(entry->value_size(), value_bytes);
    block = impl_->heap.Resize(held, used, fixed + value_bytes);
  }
  auto* fresh = static_cast<Entry*>(block.at);
  if (fresh != entry) place.Store(MakePlaceWord(fresh, block.kind) | (old & kDisplaced));
  fresh->set_value_size(static_cast<uint32_t>(value_bytes));
  return fresh;
}

// Replaces an entry whose value outgrows the short header, or now needs a SharedValue.
Block Table::Impl::Lengthen(Block old, size_t value_bytes) {
  const auto* entry = static_cast<const Entry*>(old.at);
  const std::string_view key = entry->key();
  const std::string_view value = entry->value().substr(0, value_bytes);
  const bool shares = Shares(entry->type(), value_bytes);
  const Block block = shares
                          ? NewSharing(key, entry->encoding(), NewShared(value_bytes), value_bytes)
                          : heap.Allocate(Entry::BlockBytes(key.size(), value_bytes));
  auto* fresh = static_cast<Entry*>(block.at);
  if (!shares)
    fresh->Init(key, entry->type(), entry->encoding(), static_cast<uint32_t>(value_bytes));
  fresh->set_deadline(entry->deadline());
  fresh->set_armed(entry->armed());
  fresh->set_clock(entry->clock());
  std::copy(value.begin(), value.end(), fresh->value_data());
  heap.Free(old);
  return block;
}

void Table::Erase(const KeyRef& key, Entry* entry) {
  WillChange(key);
  impl_->Uncount(*entry);
  const TimeMs deadline = entry->deadline();
  impl_->Free(impl_->index.Remove(key.position, entry));
  --impl_->size;
  if (impl_->slot_counts) --impl_->slot_counts[key.position.slot];
  if (deadline != kNoDeadline) {
    impl_->ForgetDeadline(deadline);
    impl_->AssistCheck();
  }
}

size_t Table::size() const { return impl_->size; }

uint32_t Table::SlotSize(uint32_t slot) const {
  CHECK(impl_->options.count_slots && slot < kSlotCount);
  return impl_->slot_counts ? impl_->slot_counts[slot] : 0;
}

size_t Table::WithDeadline() const { return impl_->with_deadline; }

TimeMs Table::MeanDeadline() const {
  if (impl_->with_deadline == 0) return 0;
  return static_cast<TimeMs>(impl_->deadline_sum / impl_->with_deadline);
}

Table::Memory& Table::Memory::operator+=(const Memory& part) {
  index_bytes += part.index_bytes;
  slab_bytes += part.slab_bytes;
  block_bytes += part.block_bytes;
  large_bytes += part.large_bytes;
  wheel_bytes += part.wheel_bytes;
  freeing_bytes += part.freeing_bytes;
  return *this;
}

Table::Memory& Table::Memory::operator-=(const Memory& part) {
  index_bytes -= part.index_bytes;
  slab_bytes -= part.slab_bytes;
  block_bytes -= part.block_bytes;
  large_bytes -= part.large_bytes;
  wheel_bytes -= part.wheel_bytes;
  freeing_bytes -= part.freeing_bytes;
  return *this;
}

Table::Memory Table::memory() const {
  Memory memory;
  memory.index_bytes = sizeof(Impl) + impl_->index.bytes() + impl_->heap.overhead_bytes();
  if (impl_->slot_counts) memory.index_bytes += kSlotCount * sizeof(uint32_t);
  memory.slab_bytes = impl_->heap.page_bytes();
  memory.large_bytes = impl_->heap.malloc_bytes();
  memory.block_bytes = impl_->heap.slab_used_bytes() + impl_->heap.malloc_bytes();
  memory.freeing_bytes = impl_->heap.deferred_bytes();
  memory.wheel_bytes = impl_->wheel ? impl_->wheel->bytes() : 0;
  return memory;
}

size_t Table::CountBlockBytes() const {
  size_t bytes = 0;
  impl_->index.segments().ForEach([&bytes](IndexWord word) {
    word.segment().ForAll([&bytes](const Segment::Place& place, uint32_t) {
      const PlaceWord at = place.Load();
      bytes += SlabHeap::Capacity({EntryOf(at), KindOf(at)});
      if (EntryOf(at)->is_shared()) bytes += EntryOf(at)->shared()->block_bytes;
    });
  });
  return bytes;
}

}  // namespace cloakroom
