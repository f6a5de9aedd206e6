#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/byte_buffer.h"
#include "store/collections/collection.h"
#include "store/collections/collection_edit.h"
#include "store/collections/collection_type.h"
#include "store/collections/compact.h"
#include "store/collections/item_tree.h"
#include "store/op/op_reader.h"

namespace cloakroom {

/// Lists, sorted sets and streams are sequences of items. A large one is an ItemTree. A small list
/// or sorted set is stored in its entry:
///
///   count varint | items in the format of compact.h

/// `count` consecutive items, starting at index `first`.
struct ItemRange {
  size_t first = 0;
  size_t count = 0;
};

/// A large list, sorted set or stream.
class ItemCollection : public Collection {
 public:
  /// The collection of a list or sorted set that has Encoding::kTable.
  [[nodiscard]] static ItemCollection& Of(const Entry& entry) {
    return *static_cast<ItemCollection*>(CollectionOf(entry));
  }
  /// An approximate upper bound on the overhead per element of `op`: leaf rounding, its share of
  /// the inner nodes, and its index slot.
  [[nodiscard]] static size_t OverheadOf(const Op& op) {
    return 48 + op.payload.size() / op.count / 4;
  }
  [[nodiscard]] ItemTree& tree() { return tree_; }
  [[nodiscard]] const ItemTree& tree() const { return tree_; }

  [[nodiscard]] size_t size() const override { return tree_.size(); }
  [[nodiscard]] Table::Memory memory() const override;
  [[nodiscard]] size_t CountBlockBytes() const override { return tree_.CountNodeBytes(); }
  bool Drain(size_t budget) override;
  /// The capture emits the elements in order.
  [[nodiscard]] std::unique_ptr<Capture> BeginCapture(TimeMs time, TakeElement take) override;
  [[nodiscard]] bool captured() const final { return captured_; }

 protected:
  explicit ItemCollection(const ItemTree::Order* order = nullptr,
                          ItemTree::Observer* observer = nullptr)
      : tree_(order, observer) {}

  /// How many items Drain frees for `budget`. Short items share a leaf, which is freed at once.
  [[nodiscard]] size_t DrainedBy(size_t budget) const;

 private:
  class ItemCapture;

  /// Decodes `item` and visits the resulting element, which may be encoded in `scratch`.
  virtual void VisitItem(std::string_view item, ByteBuffer& scratch, VisitElement visit) const = 0;

  ItemTree tree_;
  bool captured_ = false;
};

/// Reads the items of a list or sorted set, small or large. The view and the items are valid until
/// the keyspace changes.
class ItemView {
 public:
  /// nullptr gives an empty view.
  explicit ItemView(const Entry* entry);
  explicit ItemView(const ItemTree& tree) : tree_(&tree) {}
  explicit ItemView(const ItemRun& small) : small_(small) {}

  [[nodiscard]] size_t size() const { return tree_ != nullptr ? tree_->size() : small_.count; }
  [[nodiscard]] ItemRange all() const { return {0, size()}; }
  /// The item at `index`, which must exist.
  [[nodiscard]] std::string_view At(size_t index) const {
    const ItemRun run = RunAt(index);
    return CompactAt(run.compact, index - run.first).bytes;
  }

  /// Visits the items of `range`, which must exist, as long as `visit` returns true.
  template <typename Visit>
  void While(ItemRange range, bool backwards, Visit&& visit) const {
    std::vector<std::string_view> reversed;
    while (range.count > 0) {
      const ItemRun run = RunAt(backwards ? range.first + range.count - 1 : range.first);
      const size_t first = std::max(range.first, run.first);
      const size_t count = std::min(range.first + range.count, run.first + run.count) - first;
      range = {backwards ? range.first : first + count, range.count - count};
      CompactWalk walk(run.compact.substr(CompactOffset(run.compact, first - run.first)));
      CompactItem item;
      for (size_t i = 0; i < count && walk.Next(item); ++i) {
        if (backwards && count > 1)
          reversed.push_back(item.bytes);
        else if (!visit(item.bytes))
          return;
      }
      for (; !reversed.empty(); reversed.pop_back())
        if (!visit(reversed.back())) return;
    }
  }
  template <typename Visit>
  void ForEach(ItemRange range, bool backwards, Visit&& visit) const {
    While(range, backwards, [&visit](std::string_view item) {
      visit(item);
      return true;
    });
  }

  /// The run of a sorted sequence that contains a search boundary: see ItemTree::LeafBefore.
  [[nodiscard]] ItemRun RunBefore(double key, FunctionRef<bool(std::string_view)> is_before) const {
    return size() > 0 && tree_ != nullptr ? tree_->LeafBefore(key, is_before) : small_;
  }
  /// The number of items before the boundary that `key` and `is_before` define.
  template <typename IsBefore>
  [[nodiscard]] size_t CountBefore(double key, const IsBefore& is_before) const {
    return RunBefore(key, is_before).CountBefore(is_before);
  }
  /// The encoded items of a small sequence.
  [[nodiscard]] std::string_view compact() const { return small_.compact; }

 private:
  [[nodiscard]] ItemRun RunAt(size_t index) const {
    return tree_ != nullptr ? tree_->LeafAt(index) : small_;
  }

  const ItemTree* tree_ = nullptr;
  ItemRun small_;
};

/// A small sequence that an op is modifying in the edit's scratch buffer.
class SmallItems {
 public:
  /// Copies the items of the edit's entry, which must be small or absent.
  explicit SmallItems(CollectionEdit& edit);

  [[nodiscard]] ItemView view() const { return ItemView(ItemRun{bytes_, 0, count_}); }
  [[nodiscard]] size_t size() const { return count_; }
  [[nodiscard]] size_t size_bytes() const { return bytes_.size(); }
  /// Replaces the items of `range` with the `count` items in `compact`.
  void Splice(ItemRange range, std::string_view compact = {}, size_t count = 0);

  /// Stores the items in the entry. If there are none, only returns false.
  bool WriteBack(Encoding encoding);
  /// Moves the items into `large`, which becomes the entry's value.
  void BecomeLarge(std::unique_ptr<ItemCollection> large);

  /// Whether the untrusted `value` is a valid, non-empty small sequence.
  [[nodiscard]] static bool IsWellFormed(std::string_view value);

 private:
  CollectionEdit& edit_;
  std::string& bytes_;
  size_t count_;
};

/// The range of `op`, clamped to a sequence of `size` items.
[[nodiscard]] ItemRange RangeOf(const Op& op, size_t size);
/// Applies an op that removes a range. Returns whether any item is left.
[[nodiscard]] bool EraseRange(const Op& op, CollectionEdit& edit);

}  // namespace cloakroom
