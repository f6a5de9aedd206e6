#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/collections/compact.h"

namespace cloakroom {

/// Consecutive items of a sequence, in the format of compact.h.
struct ItemRun {
  std::string_view compact;
  size_t first = 0;  // index of the first item within the sequence
  size_t count = 0;

  /// The sequence index of the first item for which `is_before` is false, or of the run's end.
  template <typename IsBefore>
  [[nodiscard]] size_t CountBefore(const IsBefore& is_before) const {
    size_t index = first;
    CompactWalk walk(compact);
    for (CompactItem item; walk.Next(item) && is_before(item.bytes);) ++index;
    return index;
  }
};

/// A long sequence of strings (items), stored as a B+ tree whose inner nodes count the items below
/// each child. Access by index is O(log size), and access to either end takes one step per level.
///
///   inner node   counts    |  2478  |  2419  |  96  |      up to 42 children
///                keys      |  0.5   |  17    |  90  |      first key of each child, if sorted
///                children      |        |        |
///   leaf                   | header | gap | size item | size item |      up to 1 KiB, or one item
///
/// A leaf uses the smallest block that fits. Its gap allows adding and removing at the front
/// without moving items; any other change closes the gap. A full node at either end of the sequence
/// gets a new sibling instead of splitting in half, so a queue consists of full nodes. Snapshots
/// share nodes with the tree, copy-on-write.
///
/// Views of items are valid until the tree changes.
class ItemTree {
 public:
  /// Identifies a leaf of an observed tree, even when the leaf is reallocated.
  using LeafId = uint32_t;

  /// The keys of a sorted tree. Its owner must insert items in their order.
  class Order {
   public:
    [[nodiscard]] virtual double KeyOf(std::string_view item) const = 0;

   protected:
    ~Order() = default;
  };
  /// Learns when an item enters or leaves the tree, or changes its leaf.
  class Observer {
   public:
    virtual void Added(std::string_view item, LeafId leaf) = 0;
    virtual void Removed(std::string_view item, LeafId leaf) = 0;
    /// `items` are in the format of compact.h.
    virtual void Moved(std::string_view /*items*/, LeafId /*from*/, LeafId /*to*/) {}

   protected:
    ~Observer() = default;
  };

  /// Each argument must be nullptr, or outlive the tree.
  explicit ItemTree(const Order* order = nullptr, Observer* observer = nullptr);
  ~ItemTree();
  ItemTree(const ItemTree&) = delete;
  ItemTree& operator=(const ItemTree&) = delete;

  /// For a tree that is being discarded: Erase then frees its leaves without reading them.
  void StopObserving() { observer_ = nullptr; }

  [[nodiscard]] size_t size() const { return size_; }
  /// The leaf that has the item at `index`, which must exist.
  [[nodiscard]] ItemRun LeafAt(size_t index) const;
  /// Returns the last leaf whose first item is before a search boundary, or else the first leaf. An
  /// item is before the boundary if its key is less than `key`. `is_before` breaks ties, and
  /// decides for all items if `key` is NaN.
  ///   precondition  the tree is sorted, and not empty
  [[nodiscard]] ItemRun LeafBefore(double key,
                                   FunctionRef<bool(std::string_view item)> is_before) const;
  /// The encoded items of a leaf of an observed tree.
  [[nodiscard]] std::string_view ItemsOf(LeafId leaf) const;

  /// Inserts `item` before the one at `index`, or at the end. `item` must not point into the tree.
  void Insert(size_t index, std::string_view item);
  /// Adds the items in `compact` at the end, a whole leaf at a time. They must not point into the
  /// tree.
  void Append(std::string_view compact);
  /// Removes `count` items from `index` on, which must exist. O(log size + their leaves), and in an
  /// observed tree O(log size + count).
  void Erase(size_t index, size_t count);
  /// Removes the items for which `erases` is true, in one pass. O(size).
  void EraseIf(FunctionRef<bool(std::string_view item)> erases);

  /// Copies the nodes of `other`, with their leaf ids. The observer is not called. O(nodes).
  ///   precondition  this tree is empty, and sorted and observed like `other`
  void CopyFrom(const ItemTree& other);
  /// Returns an unsorted copy-on-write copy, which later changes to this tree do not affect. O(1).
  [[nodiscard]] std::unique_ptr<ItemTree> Snapshot();
  /// An upper bound on the memory that this tree no longer shares with its last snapshot.
  [[nodiscard]] size_t unshared_bytes() const { return unshared_bytes_; }

  /// The memory of all nodes.
  [[nodiscard]] size_t node_bytes() const { return node_bytes_; }
  /// Computes node_bytes() from all nodes, for tests.
  [[nodiscard]] size_t CountNodeBytes() const;
  /// The memory of an observed tree's map from ids to leaves.
  [[nodiscard]] size_t id_bytes() const {
    return leaves_.capacity() * sizeof(void*) + free_ids_.capacity() * sizeof(LeafId);
  }

 private:
  struct Node;
  struct Leaf;
  struct Inner;

  [[nodiscard]] Node* NewLeaf();
  [[nodiscard]] Inner* NewInner();
  [[nodiscard]] Node* Duplicate(Node& node);
  [[nodiscard]] Node* CopyOf(Node& from);
  Node& Own(Node*& node);
  Node& Unshare(Node*& node);
  Leaf& Resize(Node*& leaf, size_t bytes);
  void Discard(Node* node);
  void Forget(Node& node);
  static void Release(Node* node);

  [[nodiscard]] bool InsertBelow(Inner& node, size_t total, size_t index, std::string_view item,
                                 bool at_an_end);
  [[nodiscard]] char* OpenGap(Node*& leaf, size_t index, size_t bytes);
  void Put(Node*& leaf, size_t index, std::string_view item);
  void RaiseRoot();
  size_t Fill(Node*& node, size_t height, std::string_view& compact);
  size_t FillLeaf(Node*& node, std::string_view& compact);
  bool EraseBelow(Inner& node, size_t total, size_t index, size_t count, bool merges);
  void Cut(Node*& leaf, size_t index, size_t count);
  size_t Filter(Node*& node, FunctionRef<bool(std::string_view)> erases);
  size_t FilterLeaf(Node*& node, FunctionRef<bool(std::string_view)> erases);
  void LowerRoot();
  size_t MoveTail(Node*& from, size_t first, Node*& to);
  void Split(Inner& parent, size_t child, size_t first);
  void MergeAround(Inner& parent, size_t child);
  void UpdateKey(Inner& parent, size_t child) const;

  const Order* const order_;
  Observer* observer_;
  size_t size_ = 0;
  size_t node_bytes_ = 0;
  size_t unshared_bytes_ = 0;
  Node* root_;                    // an inner node
  std::vector<Leaf*> leaves_;     // by id, in an observed tree
  std::vector<LeafId> free_ids_;  // unused indexes of leaves_
};

}  // namespace cloakroom
