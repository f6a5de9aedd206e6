// Compression and decompression. The logical value is unchanged, so captures are not notified.

#include <cstring>

#include "store/table/compressed_values.h"
#include "store/table/table_impl.h"

namespace cloakroom {

/// Allocates a block and copies the header, key and first `kept` value bytes of `entry` into it.
/// Does not add the block to the index.
Block Table::Impl::Successor(const Entry& entry, size_t kept, size_t value_bytes, ValueForm form) {
  const Block block = heap.Allocate(entry.FixedBytes() + value_bytes);
  std::memcpy(block.at, &entry, entry.FixedBytes() + kept);
  auto* const fresh = static_cast<Entry*>(block.at);
  fresh->set_value_size(static_cast<uint32_t>(value_bytes));
  fresh->set_form(form);
  return block;
}

/// Replaces `entry` with `block` in the index, and frees `entry`.
Entry* Table::Impl::Succeed(const KeyRef& key, Entry* entry, Block block) {
  auto* const fresh = static_cast<Entry*>(block.at);
  if (fresh->compressed()) CountCompressed(*fresh);
  Uncount(*entry);
  const Segment::Place place = index.PlaceOf(key.position, entry);
  const PlaceWord old = place.Load();
  place.Store(MakePlaceWord(fresh, block.kind) | (old & kDisplaced));
  heap.Free({entry, KindOf(old)});
  return fresh;
}

void Table::Impl::CountCompressed(const Entry& entry) {
  ++compressed_size;
  options.compressed->Count(entry);
}

void Table::Impl::UncountCompressed(const Entry& entry) {
  --compressed_size;
  options.compressed->Uncount(entry);
}

bool Table::HasCompressed() const { return impl_->compressed_size > 0; }

Entry* Table::Compress(const KeyRef& key, Entry* entry, size_t kept, uint8_t dictionary) {
  const std::string_view plain = entry->value();
  CHECK(plain.size() <= CompressedTrailer::kPlainBytesMax);
  const std::string_view block =
      impl_->options.compressed->Compress(dictionary, plain.substr(kept));
  if (block.empty()) {
    entry->set_form(ValueForm::kIncompressible);
    return entry;
  }
  const Block made = impl_->Successor(*entry, kept, kept + block.size() + CompressedTrailer::kBytes,
                                      ValueForm::kCompressed);
  auto* const fresh = static_cast<Entry*>(made.at);
  std::memcpy(fresh->value_data() + kept, block.data(), block.size());
  fresh->set_trailer({static_cast<uint32_t>(plain.size()), dictionary});
  return impl_->Succeed(key, entry, made);
}

Entry* Table::Expand(const KeyRef& key, Entry* entry, size_t kept) {
  const Block made = impl_->Successor(*entry, kept, entry->plain_size(), ValueForm::kPlain);
  impl_->options.compressed->Expand(*entry, kept,
                                    static_cast<Entry*>(made.at)->value_data() + kept);
  return impl_->Succeed(key, entry, made);
}

Entry* Table::ReplaceKept(const KeyRef& key, Entry* entry, size_t kept, std::string_view bytes) {
  WillChange(key);
  const std::string_view rest = entry->stored().substr(kept);
  CompressedTrailer trailer = entry->trailer();
  trailer.plain_bytes = static_cast<uint32_t>(trailer.plain_bytes - kept + bytes.size());
  CHECK(trailer.plain_bytes <= CompressedTrailer::kPlainBytesMax);
  const Block made =
      impl_->Successor(*entry, 0, bytes.size() + rest.size(), ValueForm::kCompressed);
  auto* const fresh = static_cast<Entry*>(made.at);
  std::memcpy(fresh->value_data(), bytes.data(), bytes.size());
  std::memcpy(fresh->value_data() + bytes.size(), rest.data(), rest.size());
  fresh->set_trailer(trailer);
  return impl_->Succeed(key, entry, made);
}

void Table::DropCompressed(const KeyRef& key, Entry& entry) {
  WillChange(key);
  impl_->Uncount(entry);
  entry.set_form(ValueForm::kPlain);
}

void Table::CopyValue(const Entry& from, Entry& to) {
  std::memcpy(to.value_data(), from.stored().data(), from.value_size());
  if (!from.compressed()) return;
  to.set_form(ValueForm::kCompressed);
  // Reset the read count of the copied entry.
  to.set_trailer({from.plain_size(), from.trailer().dictionary});
  impl_->CountCompressed(to);
}

void Table::ForEachOnPage(const KeyRef& key, const Entry& entry,
                          FunctionRef<void(const Entry&)> visit) const {
  const PlaceWord word = impl_->index.PlaceOf(key.position, &entry).Load();
  SlabHeap::ForEachOnPage({EntryOf(word), KindOf(word)}, [&](const void* block) {
    if (block != &entry) visit(*static_cast<const Entry*>(block));
  });
}

}  // namespace cloakroom
