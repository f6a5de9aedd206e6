#include <algorithm>

#include "store/keyspace/collection_edit.h"
#include "store/keyspace/packed.h"

namespace cloakroom {
namespace {

/// Sets a field in place, or adds it at the end. True: the field is new. O(size).
bool PackedPut(std::string& packed, std::string_view field, std::string_view value) {
  PackedItem name, old;
  if (!PackedFind(packed, field, 2, name, &old)) {
    AppendSized(packed, field);
    AppendSized(packed, value);
    return true;
  }
  const auto start = static_cast<size_t>(old.start - packed.data());
  const auto size = static_cast<size_t>(old.bytes.end() - old.start);
  char prefix[kVarintBytesMax];
  const auto prefix_size = static_cast<size_t>(PutVarint(prefix, value.size()) - prefix);
  packed.replace(start, size, value);
  packed.insert(start, prefix, prefix_size);
  return false;
}

void MoveToTable(std::string_view packed, Collection& collection) {
  PackedWalk walk(packed);
  for (PackedItem field, value; walk.Next(field);) {
    CHECK(walk.Next(value));
    collection.Put(field.bytes, value.bytes);
  }
}

}  // namespace

void CollectionEdit::HashSet(ElementReader elements) {
  if (entry_ != nullptr) {
    CHECK(entry_->type() == ValueType::kHash);
    if (entry_->encoding() == Encoding::kTable)
      return HashSetTable(*CollectionOf(*entry_), elements);
    if (IsTimed(entry_->encoding())) return HashSetTimed(elements);
    if (Overwrite(elements)) return;
  }
  std::string& packed = context_.scratch;
  const PackedLimits& limits = context_.limits;
  packed.assign(entry_ != nullptr ? entry_->value() : std::string_view());
  size_t fields = PackedCount(packed) / 2;
  bool wide = entry_ != nullptr && entry_->encoding() == Encoding::kWide;
  while (elements.more()) {
    const ElementReader rest = elements;
    const std::string_view field = elements.Next();
    const std::string_view value = elements.Next();
    wide |= std::max(field.size(), value.size()) > limits.hash_value_bytes_max;
    const bool fits = !wide || packed.size() + field.size() + value.size() <= kPackedBytesMax;
    if (fits && PackedPut(packed, field, value)) ++fields;
    if (!fits || fields > limits.hash_entries_max) {
      Collection& collection = BecomeTable(ValueType::kHash);
      MoveToTable(packed, collection);
      context_.inside += collection.memory();
      return HashSetTable(collection, rest);
    }
  }
  WriteBack(ValueType::kHash, wide ? Encoding::kWide : Encoding::kPlain);
}

/// Makes the commonest change of a packed hash in place: one field gets a value of the same size.
/// False: `elements` is another change.
bool CollectionEdit::Overwrite(ElementReader elements) {
  const std::string_view field = elements.Next();
  const std::string_view value = elements.Next();
  if (elements.more()) return false;
  PackedItem name, old;
  if (!PackedFind(entry_->value(), field, 2, name, &old)) return false;
  if (old.bytes.size() != value.size()) return false;
  const auto offset = static_cast<size_t>(old.bytes.data() - entry_->value().data());
  std::memcpy(entry_->value_data() + offset, value.data(), value.size());
  return true;
}

void CollectionEdit::HashSetTable(Collection& collection, ElementReader elements) {
  context_.inside -= collection.memory();
  while (elements.more()) {
    const std::string_view field = elements.Next();
    if (collection.RemoveIfDead(field, context_.now)) ++expired_;
    collection.Put(field, elements.Next());
  }
  context_.inside += collection.memory();
}

bool CollectionEdit::HashDelete(ElementReader elements) {
  CHECK(entry_ != nullptr && entry_->type() == ValueType::kHash);
  if (IsTimed(entry_->encoding())) return HashDeleteTimed(elements);
  return entry_->encoding() == Encoding::kTable ? TableRemove(elements) : PackedRemove(elements, 2);
}

bool CollectionEdit::TableRemove(ElementReader elements) {
  Collection& collection = *CollectionOf(*entry_);
  context_.inside -= collection.memory();
  for (; elements.more(); collection.table.Compact(kCompactPerRemoval))
    collection.Remove(elements.Next());
  context_.inside += collection.memory();
  return collection.table.size() > 0;
}

/// Removes the items in place, then shrinks the block.
bool CollectionEdit::PackedRemove(ElementReader elements, size_t stride) {
  const char* const data = entry_->value_data();
  size_t size = entry_->value_size();
  while (elements.more()) {
    PackedItem item, value;
    if (!PackedFind({data, size}, elements.Next(), stride, item, stride == 2 ? &value : nullptr))
      continue;
    const char* const next = stride == 2 ? value.bytes.end() : item.bytes.end();
    std::memmove(entry_->value_data() + (item.start - data), next,
                 static_cast<size_t>(data + size - next));
    size -= static_cast<size_t>(next - item.start);
  }
  if (size != entry_->value_size() && size > 0) entry_ = table_.Resize(key_, entry_, size);
  return size > 0;
}

void CollectionEdit::WriteBack(ValueType type, Encoding encoding) {
  const std::string& value = context_.scratch;
  if (entry_ == nullptr) {
    entry_ = table_.Insert(key_, type, encoding, value.size());
  } else {
    if (entry_->value_size() != value.size()) entry_ = table_.Resize(key_, entry_, value.size());
    entry_->set_type(type, encoding);
  }
  std::memcpy(entry_->value_data(), value.data(), value.size());
}

Collection& CollectionEdit::BecomeTable(ValueType type, std::unique_ptr<Collection> given) {
  auto* const collection = given != nullptr ? given.release() : new Collection(context_.seed);
  if (entry_ == nullptr) {
    entry_ = table_.Insert(key_, type, Encoding::kTable, sizeof(void*));
  } else {
    entry_ = table_.Resize(key_, entry_, sizeof(void*));
    entry_->set_type(type, Encoding::kTable);
  }
  std::memcpy(entry_->value_data(), &collection, sizeof(void*));
  return *collection;
}

}  // namespace cloakroom
