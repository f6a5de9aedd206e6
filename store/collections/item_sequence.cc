#include "store/collections/item_sequence.h"

#include <utility>

#include "store/base/coding.h"

namespace cloakroom {

/// Emits the items of a tree snapshot, and frees the nodes that it has finished reading.
class ItemCollection::ItemCapture final : public Capture {
 public:
  ItemCapture(ItemCollection& of, TakeElement take)
      : of_(of), take_(std::move(take)), rest_(of.tree_.Snapshot()) {
    of_.captured_ = true;
  }
  ~ItemCapture() override { of_.captured_ = false; }

  bool Step(size_t& budget) override {
    constexpr size_t kBytesAUnit = 1 << 10;
    const ItemView items(*rest_);
    size_t taken = 0;
    ByteBuffer scratch;
    items.While(items.all(), false, [&](std::string_view item) {
      of_.VisitItem(item, scratch, take_);
      ++taken;
      budget -= std::min(budget, 1 + item.size() / kBytesAUnit);
      return budget > 0;
    });
    rest_->Erase(0, taken);
    return rest_->size() == 0;
  }
  [[nodiscard]] size_t memory_bytes() const override {
    return sizeof *this + std::min(rest_->node_bytes(), of_.tree_.unshared_bytes());
  }

 private:
  ItemCollection& of_;
  const TakeElement take_;
  const std::unique_ptr<ItemTree> rest_;
};

Table::Memory ItemCollection::memory() const {
  return {.index_bytes = sizeof *this + tree_.id_bytes(),
          .block_bytes = tree_.node_bytes(),
          .large_bytes = tree_.node_bytes()};
}

size_t ItemCollection::DrainedBy(size_t budget) const {
  constexpr size_t kBytesAUnit = 256;
  const size_t size = tree_.size();
  return std::min(size, std::min(budget, size) * (1 + kBytesAUnit * size / tree_.node_bytes()));
}

bool ItemCollection::Drain(size_t budget) {
  tree_.StopObserving();
  const size_t size = tree_.size();
  size_t kept = size - DrainedBy(budget);
  if (kept > 0 && kept < size) {
    // Whole leaves need not be read.
    const ItemRun leaf = tree_.LeafAt(kept - 1);
    if (leaf.first + leaf.count < size) kept = leaf.first + leaf.count;
  }
  tree_.Erase(kept, size - kept);
  return tree_.size() == 0;
}

std::unique_ptr<Collection::Capture> ItemCollection::BeginCapture(TimeMs /*time*/,
                                                                  TakeElement take) {
  return std::make_unique<ItemCapture>(*this, std::move(take));
}

ItemView::ItemView(const Entry* entry) {
  if (entry == nullptr) return;
  if (entry->encoding() == Encoding::kTable) {
    tree_ = &ItemCollection::Of(*entry).tree();
    return;
  }
  ByteReader bytes(entry->value());
  small_.count = bytes.Varint();
  small_.compact = bytes.Bytes(bytes.left());
}

SmallItems::SmallItems(CollectionEdit& edit) : edit_(edit), bytes_(edit.context().scratch) {
  const ItemView stored(edit.entry());
  bytes_.assign(stored.compact());
  count_ = stored.size();
}

void SmallItems::Splice(ItemRange range, std::string_view compact, size_t count) {
  const size_t offset = range.first == count_ ? bytes_.size() : CompactOffset(bytes_, range.first);
  bytes_.replace(offset, CompactOffset(std::string_view(bytes_).substr(offset), range.count),
                 compact);
  count_ = count_ - range.count + count;
}

bool SmallItems::WriteBack(Encoding encoding) {
  if (count_ == 0) return false;
  char head[kVarintBytesMax];
  bytes_.insert(0, head, static_cast<size_t>(PutVarint(head, count_) - head));
  edit_.WriteBack(encoding);
  return true;
}

void SmallItems::BecomeLarge(std::unique_ptr<ItemCollection> large) {
  large->tree().Append(bytes_);
  edit_.BecomeLarge(std::move(large));
}

bool SmallItems::IsWellFormed(std::string_view value) {
  ByteReader bytes(value);
  const uint64_t count = bytes.Varint();
  const std::string_view compact = bytes.Bytes(bytes.left());
  return bytes.ok() && IsWellFormedCompact(compact, 1) && CompactCount(compact) == count;
}

ItemRange RangeOf(const Op& op, size_t size) {
  const size_t first = std::min<size_t>(op.offset, size);
  return {first, std::min<size_t>(op.removed, size - first)};
}

bool EraseRange(const Op& op, CollectionEdit& edit) {
  const size_t size = ItemView(edit.entry()).size();
  const ItemRange range = RangeOf(op, size);
  if (range.count == size) return false;  // The keyspace frees the whole value incrementally.
  if (edit.is_large()) {
    ItemCollection::Of(*edit.entry()).tree().Erase(range.first, range.count);
    return true;
  }
  SmallItems items(edit);
  items.Splice(range);
  return items.WriteBack(edit.entry()->encoding());
}

}  // namespace cloakroom
