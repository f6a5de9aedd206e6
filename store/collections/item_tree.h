#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/collections/packed.h"

namespace cloakroom {

/// Neighbouring items of a sequence, as packed.h has them.
struct ItemRun {
  std::string_view packed;
  size_t first = 0;  // the index of the first of them in the sequence
  size_t count = 0;

  /// The index in the sequence of the first of them that is not before some place, or of their end.
  template <typename IsBefore>
  [[nodiscard]] size_t CountBefore(const IsBefore& is_before) const {
    size_t index = first;
    PackedWalk walk(packed);
    for (PackedItem item; walk.Next(item) && is_before(item.bytes);) ++index;
    return index;
  }
};

/// A long sequence of strings, its items: a B+ tree in which each node knows how many items are
/// below each of its children. So an index is found in O(log size), and either end in a step for
/// each level.
///
///   inner node   counts    |  2478  |  2419  |  96  |      up to 42 children
///                keys      |  0.5   |  17    |  90  |      in a sorted tree: of each first item
///                children      |        |        |
///   leaf                   | header | gap | size item | size item |      up to 1 KiB, or one item
///
/// A leaf takes the smallest block that holds it. Its gap lets first items come and go without
/// moving the others; any other change closes it. A node at an end of the sequence is not split in
/// half but gets a new neighbour, so a queue consists of full nodes. A snapshot shares all nodes
/// with its tree, and whoever changes a shared node copies it first.
///
/// Views of items are valid until the tree changes.
class ItemTree {
 public:
  /// Names a leaf of a sorted tree, wherever its block moves.
  using LeafId = uint32_t;

  /// What a sorted tree asks of its owner, and tells it. The owner inserts in the order of the
  /// keys.
  class Order {
   public:
    [[nodiscard]] virtual double KeyOf(std::string_view item) const = 0;
    /// An item has come into a leaf, or has left it. A move between leaves calls both.
    virtual void Added(std::string_view item, LeafId leaf) = 0;
    virtual void Removed(std::string_view item, LeafId leaf) = 0;

   protected:
    ~Order() = default;
  };

  /// `order` must outlive the tree. nullptr: the tree is not sorted.
  explicit ItemTree(Order* order = nullptr);
  ~ItemTree();
  ItemTree(const ItemTree&) = delete;
  ItemTree& operator=(const ItemTree&) = delete;

  [[nodiscard]] size_t size() const { return size_; }
  /// The leaf that has the item at `index`, which must exist.
  [[nodiscard]] ItemRun LeafAt(size_t index) const;
  /// The last leaf whose first item comes before some place, or else the first leaf. Items with a
  /// lesser key than `key` come before it, and those with a greater one do not. `is_before` decides
  /// about the others, and so about all if `key` is NaN.
  ///   precondition  the tree is sorted, and not empty
  [[nodiscard]] ItemRun LeafBefore(double key,
                                   FunctionRef<bool(std::string_view item)> is_before) const;
  /// The packed items of a leaf of a sorted tree.
  [[nodiscard]] std::string_view ItemsOf(LeafId leaf) const;

  /// Inserts `item` before the one at `index`, or at the end. `item` must not point into the tree.
  void Insert(size_t index, std::string_view item);
  /// Removes `count` items from `index` on, which must exist. O(log size + their leaves), and in a
  /// sorted tree O(log size + count).
  void Erase(size_t index, size_t count);

  /// An unsorted tree with the same items, which later changes of this one do not touch. O(1).
  [[nodiscard]] std::unique_ptr<ItemTree> Snapshot();
  /// The most memory that this tree has ceased to share with its last snapshot.
  [[nodiscard]] size_t unshared_bytes() const { return unshared_bytes_; }

  /// The memory of all nodes.
  [[nodiscard]] size_t node_bytes() const { return node_bytes_; }
  /// Computes node_bytes() from all nodes, for tests.
  [[nodiscard]] size_t CountNodeBytes() const;
  /// The memory that a sorted tree takes to find its leaves by their ids.
  [[nodiscard]] size_t id_bytes() const {
    return leaves_.capacity() * sizeof(void*) + free_ids_.capacity() * sizeof(LeafId);
  }

 private:
  struct Node;
  struct Leaf;
  struct Inner;

  [[nodiscard]] Node* NewLeaf();
  [[nodiscard]] Inner* NewInner();
  Node& Own(Node*& node);
  Node& Unshare(Node*& node);
  Leaf& Resize(Node*& leaf, size_t bytes);
  void Discard(Node* node);
  void Forget(Node& node);
  static void Release(Node* node);

  [[nodiscard]] bool InsertBelow(Inner& node, size_t total, size_t index, std::string_view item,
                                 bool at_an_end);
  [[nodiscard]] char* MakeRoom(Node*& leaf, size_t index, size_t bytes);
  void Put(Node*& leaf, size_t index, std::string_view item);
  void EraseBelow(Inner& node, size_t total, size_t index, size_t count, bool merges);
  void Cut(Node*& leaf, size_t index, size_t count);
  size_t MoveTail(Node*& from, size_t first, Node*& to);
  void Split(Inner& parent, size_t child, size_t first);
  void MergeAround(Inner& parent, size_t child);
  void UpdateKey(Inner& parent, size_t child) const;

  Order* const order_;
  size_t size_ = 0;
  size_t node_bytes_ = 0;
  size_t unshared_bytes_ = 0;
  Node* root_;                    // an inner node
  std::vector<Leaf*> leaves_;     // by their ids, in a sorted tree
  std::vector<LeafId> free_ids_;  // places in leaves_
};

}  // namespace cloakroom
