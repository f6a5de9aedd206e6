#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/byte_buffer.h"
#include "store/collections/item_sequence.h"
#include "store/collections/stream_groups.h"
#include "store/op/stream_element.h"

namespace cloakroom {

/// A stream is a head and a sequence of items, one for each entry, in the order of their ids:
///
///   shape u8 | ms varint | sequence varint | the values, or with shape 0 the whole StreamFields
///
/// A shape is a list of field names that the entries of a large stream share. A small stream has no
/// shapes and no consumer groups, and is stored in its entry:
///
///   StreamHead | count varint | items in the format of compact.h
struct StreamItem {
  uint8_t shape;
  StreamId id;
  std::string_view rest;

  [[nodiscard]] static StreamItem Of(std::string_view item) {
    ByteReader bytes(item);
    return {bytes.Int<uint8_t>(), {bytes.Varint(), bytes.Varint()}, bytes.Bytes(bytes.left())};
  }
  /// Replaces the contents of `item`.
  void Encode(std::string& item) const;
  /// Appends the item with its size, in the format of compact.h.
  void AppendTo(ByteBuffer& compact) const;
};

/// A large stream. Its elements are the entries in order, the head, and those of its groups.
class LargeStream final : private ItemTree::Order,
                          private ItemTree::Observer,
                          public ItemCollection {
 public:
  LargeStream() : ItemCollection(this, this) {}

  /// The collection of a stream that has Encoding::kTable.
  [[nodiscard]] static LargeStream& Of(const Entry& entry) {
    return *static_cast<LargeStream*>(CollectionOf(entry));
  }
  [[nodiscard]] StreamHead& head() { return head_; }
  [[nodiscard]] const StreamHead& head() const { return head_; }
  [[nodiscard]] StreamGroups& groups() { return groups_; }
  [[nodiscard]] const StreamGroups& groups() const { return groups_; }
  /// Precondition: an item has this shape, which is not 0.
  [[nodiscard]] std::string_view NamesOf(uint8_t shape) const { return shapes_[shape - 1U].names; }
  /// Inserts an entry, whose `value` is encoded StreamFields, without changing the head.
  ///   scratch  a temporary buffer; overwritten
  void Insert(size_t index, StreamId id, std::string_view value, std::string& scratch);
  /// Appends the leading `elements` that are entries with new, ascending ids, and advances the
  /// head. Returns their number.
  size_t Append(ElementRun elements);

  [[nodiscard]] size_t size() const override { return tree().size() + 1 + groups_.size(); }
  [[nodiscard]] Table::Memory memory() const override;
  [[nodiscard]] size_t CountBlockBytes() const override;
  [[nodiscard]] std::unique_ptr<Collection> Copy() const override;
  bool Drain(size_t budget) override;
  [[nodiscard]] bool Load(ElementRun elements) override;
  [[nodiscard]] std::unique_ptr<Capture> BeginCapture(TimeMs time, TakeElement take) override;

 private:
  struct Shape {
    std::string names;
    uint64_t hash = 0;  // of the names
    size_t uses = 0;
  };

  [[nodiscard]] uint8_t ShapeFor(std::string_view names);
  void VisitItem(std::string_view item, ByteBuffer& scratch, VisitElement visit) const override;
  [[nodiscard]] double KeyOf(std::string_view item) const override;
  void Added(std::string_view item, ItemTree::LeafId leaf) override;
  void Removed(std::string_view item, ItemTree::LeafId leaf) override;

  StreamHead head_;
  StreamGroups groups_;
  std::vector<Shape> shapes_;
  size_t name_bytes_ = 0;  // in all shapes
};

struct StreamEntry {
  StreamId id;
  StreamFields fields;

  /// Visits the entry as an element of its collection.
  ///   scratch  a temporary buffer; overwritten
  void Visit(ByteBuffer& scratch, VisitElement visit) const;
};
/// Visits a head as an element of its collection.
void VisitHead(const StreamHead& head, VisitElement visit);

/// Reads a stream, small or large. The view and its entries are valid until the keyspace changes.
class StreamView {
 public:
  /// nullptr gives an empty stream.
  explicit StreamView(const Entry* entry);
  explicit StreamView(const LargeStream& large)
      : head_(large.head()), items_(large.tree()), large_(&large) {}
  StreamView(const StreamHead& head, const ItemRun& small) : head_(head), items_(small) {}

  [[nodiscard]] const StreamHead& head() const { return head_; }
  [[nodiscard]] const ItemView& items() const { return items_; }
  [[nodiscard]] const StreamGroups& groups() const;
  /// The number of entries.
  [[nodiscard]] size_t size() const { return items_.size(); }
  /// The memory of the entries.
  [[nodiscard]] size_t size_bytes() const {
    return large_ != nullptr ? large_->tree().node_bytes() : items_.compact().size();
  }
  /// The id of the entry at `index`, which must exist.
  [[nodiscard]] StreamId IdAt(size_t index) const { return StreamItem::Of(items_.At(index)).id; }
  /// The id of the newest entry, or 0-0 if there is none.
  [[nodiscard]] StreamId NewestId() const { return size() == 0 ? kZeroStreamId : IdAt(size() - 1); }
  /// The number of entries up to and including `id`. O(log size).
  [[nodiscard]] size_t CountThrough(StreamId id) const;
  /// The entries from `first` to `last`, inclusive. An empty range is at the place for `first`.
  [[nodiscard]] ItemRange Between(StreamId first, StreamId last) const;
  [[nodiscard]] bool Has(StreamId id) const { return Between(id, id).count > 0; }
  /// The entries with greater ids than `id`.
  [[nodiscard]] ItemRange After(StreamId id) const {
    const size_t first = CountThrough(id);
    return {first, size() - first};
  }
  /// Decodes one of items().
  [[nodiscard]] StreamEntry EntryOf(std::string_view item) const {
    const auto [shape, id, rest] = StreamItem::Of(item);
    return {id, shape == 0 ? StreamFields::Of(rest) : StreamFields{large_->NamesOf(shape), rest}};
  }

 private:
  StreamHead head_;
  ItemView items_{ItemRun{}};
  const LargeStream* large_ = nullptr;
};

}  // namespace cloakroom
