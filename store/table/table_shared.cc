// Entries whose long string is in a SharedValue.

#include <algorithm>
#include <cstring>
#include <new>

#include "store/table/table_impl.h"

namespace cloakroom {
namespace {

static_assert(Entry::kShortValueMax > SlabHeap::kSlabBytesMax, "readers free blocks with free()");

Block BlockOf(SharedValue& value) { return {&value, BlockKind::kMalloc}; }

/// A string that shrinks keeps a block that is too large for a slab.
size_t BytesFor(size_t value_bytes) {
  return sizeof(SharedValue) + std::max(value_bytes, Entry::kShortValueMax);
}

}  // namespace

SharedValue& Table::Impl::NewShared(size_t value_bytes) {
  const Block block = heap.Allocate(BytesFor(value_bytes));
  return *new (block.at) SharedValue{.entries = 1, .block_bytes = SlabHeap::Capacity(block)};
}

void Table::Impl::Release(SharedValue& value) {
  if (--value.entries == 0 && value.readers == 0) return heap.Free(BlockOf(value));
  heap.Disown(BlockOf(value));
}

Block Table::Impl::NewSharing(std::string_view key, Encoding encoding, SharedValue& value,
                              size_t value_bytes) {
  const Block block = heap.Allocate(Entry::SharingBytes(key.size()));
  static_cast<Entry*>(block.at)->InitSharing(key, encoding, value,
                                             static_cast<uint32_t>(value_bytes));
  ++shared_size;
  return block;
}

void Table::Impl::ResizeShared(Entry& entry, size_t value_bytes) {
  SharedValue& old = *entry.shared();
  const size_t kept = std::min<size_t>(entry.value_size(), value_bytes);
  if (entry.has_readers()) {
    SharedValue& copy = NewShared(value_bytes);
    std::memcpy(copy.data(), old.data(), kept);
    Release(old);
    entry.set_shared(copy);
  } else if (value_bytes != entry.value_size()) {
    const Block block = heap.Resize(BlockOf(old), sizeof old + kept, BytesFor(value_bytes));
    auto& resized = *static_cast<SharedValue*>(block.at);
    resized.block_bytes = SlabHeap::Capacity(block);
    entry.set_shared(resized);
  }
  entry.set_value_size(static_cast<uint32_t>(value_bytes));
}

Entry* Table::InsertSharing(const KeyRef& key, const Entry& source) {
  DCHECK(impl_->options.shares_strings);
  SharedValue& value = *source.shared();
  ++value.entries;
  impl_->heap.Adopt(BlockOf(value));
  return Link(key, impl_->NewSharing(key.bytes, source.encoding(), value, source.value_size()));
}

}  // namespace cloakroom
