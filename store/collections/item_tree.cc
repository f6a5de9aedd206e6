#include "store/collections/item_tree.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <new>

#include "store/base/allocation.h"
#include "store/base/check.h"
#include "store/base/coding.h"
#include "store/base/prefetch.h"
#include "store/collections/compact.h"

namespace cloakroom {
namespace {

constexpr size_t kNodeBytes = 1024;
constexpr size_t kLeafItemsMax = 64;  // Leaves are small because they are searched linearly.
constexpr size_t kFanout = 42;

void* Allocate(void* block, size_t bytes) {
  void* const allocated = std::realloc(block, bytes);
  CheckAllocation(allocated != nullptr);
  return allocated;
}

/// Prefetches a whole node. Most of the node will be read, so its cache misses should overlap.
void PrefetchNode(const void* node) {
  constexpr size_t kLineBytes = 64;
#pragma GCC unroll 16
  for (size_t at = 0; at < kNodeBytes; at += kLineBytes)
    Prefetch(static_cast<const char*>(node) + at);
}

}  // namespace

struct ItemTree::Node {
  uint16_t owners = 1;  // reference count, from trees and inner nodes
  uint8_t count = 0;    // the number of items or children
  bool is_leaf = false;
  LeafId id = 0;

  [[nodiscard]] Leaf& leaf();
  [[nodiscard]] Inner& inner();
  [[nodiscard]] size_t BlockBytes();
  /// Whether the contents of this node and `other` fit in one node, with room for 25% more.
  [[nodiscard]] bool FitsWith(Node& other);
  [[nodiscard]] size_t CountBytes();
};

struct ItemTree::Leaf : Node {
  // Unused bytes between the header and the items. Always 0 in leaves larger than kNodeBytes.
  uint64_t gap : 16 = 0;
  uint64_t bytes : 48 = 0;  // the total size of the items

  /// Returns the allocation size of a leaf, rounded up to one of malloc's size classes.
  [[nodiscard]] static size_t BlockFor(size_t item_bytes) {
    const size_t whole = sizeof(Leaf) + item_bytes;
    const size_t step = std::max(kNodeBytes, std::bit_ceil(whole)) / 8;
    return (whole + step - 1) & ~(step - 1);
  }
  [[nodiscard]] char* data() { return reinterpret_cast<char*>(this + 1) + gap; }
  [[nodiscard]] std::string_view items() { return {data(), bytes}; }
  [[nodiscard]] size_t OffsetOf(size_t index) {
    return index == count ? bytes : CompactOffset(items(), index);
  }
};

struct ItemTree::Inner : Node {
  std::array<uint64_t, kFanout> counts;
  std::array<double, kFanout> keys;
  std::array<Node*, kFanout> children;

  /// Returns the child that holds item `index` of this node's `total` items, or the last child if
  /// `index` equals `total`. Makes `index` relative to that child.
  [[nodiscard]] size_t ChildAt(size_t total, size_t& index) const {
    size_t child = 0;
    if (index < total / 2) {
      while (index >= counts[child]) index -= counts[child++];
      return child;
    }
    child = count;
    do total -= counts[--child];
    while (total > index);
    index -= total;
    return child;
  }
  void Attach(size_t at, Node* child, size_t items) {
    for (size_t i = count++; i > at; --i) Assign(i, *this, i - 1);
    counts[at] = items;
    keys[at] = 0;
    children[at] = child;
  }
  void Detach(size_t at) {
    for (--count; at < count; ++at) Assign(at, *this, at + 1);
  }
  void Assign(size_t at, const Inner& from, size_t child) {
    counts[at] = from.counts[child];
    keys[at] = from.keys[child];
    children[at] = from.children[child];
  }
};

ItemTree::Leaf& ItemTree::Node::leaf() { return *static_cast<Leaf*>(this); }
ItemTree::Inner& ItemTree::Node::inner() { return *static_cast<Inner*>(this); }

size_t ItemTree::Node::BlockBytes() {
  return is_leaf ? Leaf::BlockFor(leaf().gap + leaf().bytes) : kNodeBytes;
}

bool ItemTree::Node::FitsWith(Node& other) {
  const size_t both = size_t{count} + other.count;
  if (!is_leaf) return both <= kFanout * 3 / 4;
  return both <= kLeafItemsMax * 3 / 4 && leaf().bytes + other.leaf().bytes <= kNodeBytes * 3 / 4;
}

size_t ItemTree::Node::CountBytes() {
  size_t bytes = BlockBytes();
  for (size_t i = 0; !is_leaf && i < count; ++i) bytes += inner().children[i]->CountBytes();
  return bytes;
}

ItemTree::ItemTree(const Order* order, Observer* observer)
    : order_(order), observer_(observer), root_(NewInner()) {}
ItemTree::~ItemTree() { Release(root_); }

// Node allocation

ItemTree::Inner* ItemTree::NewInner() {
  static_assert(sizeof(Inner) <= kNodeBytes);
  node_bytes_ += kNodeBytes;
  return new (Allocate(nullptr, kNodeBytes)) Inner;
}

ItemTree::Node* ItemTree::NewLeaf() {
  auto* const leaf = new (Allocate(nullptr, Leaf::BlockFor(0))) Leaf;
  leaf->is_leaf = true;
  node_bytes_ += leaf->BlockBytes();
  if (observer_ == nullptr) return leaf;
  if (free_ids_.empty()) {
    leaf->id = static_cast<LeafId>(leaves_.size());
    leaves_.push_back(leaf);
  } else {
    leaf->id = free_ids_.back();
    free_ids_.pop_back();
    leaves_[leaf->id] = leaf;
  }
  return leaf;
}

/// Replaces a shared node by a copy, so that it may be changed. Its parent must not be shared.
inline ItemTree::Node& ItemTree::Own(Node*& node) {
  return node->owners == 1 ? *node : Unshare(node);
}

ItemTree::Node& ItemTree::Unshare(Node*& node) {
  --node->owners;
  node = Duplicate(*node);
  unshared_bytes_ += node->BlockBytes();
  for (size_t i = 0; !node->is_leaf && i < node->count; ++i) ++node->inner().children[i]->owners;
  return *node;
}

/// Returns an unshared copy of the bytes of `node`, which takes its place in leaves_.
ItemTree::Node* ItemTree::Duplicate(Node& node) {
  const size_t bytes = node.BlockBytes();
  auto* const copy = static_cast<Node*>(std::memcpy(Allocate(nullptr, bytes), &node, bytes));
  copy->owners = 1;
  if (copy->is_leaf && observer_ != nullptr) leaves_[copy->id] = &copy->leaf();
  return copy;
}

/// Resizes an unshared leaf to hold `bytes` of items, and closes its gap. Keeps the leading bytes.
ItemTree::Leaf& ItemTree::Resize(Node*& leaf, size_t bytes) {
  const size_t before = leaf->BlockBytes();
  const size_t after = Leaf::BlockFor(bytes);
  if (Leaf& old = leaf->leaf(); old.gap != 0) {
    std::memmove(old.data() - old.gap, old.data(), old.bytes);
    old.gap = 0;
  }
  if (after != before) {
    leaf = static_cast<Node*>(Allocate(leaf, after));
    node_bytes_ += after - before;
    if (observer_ != nullptr) leaves_[leaf->id] = &leaf->leaf();
  }
  leaf->leaf().bytes = bytes;
  return leaf->leaf();
}

/// Removes a node and its descendants from the tree.
void ItemTree::Discard(Node* node) {
  Forget(*node);
  Release(node);
}

void ItemTree::Forget(Node& node) {
  node_bytes_ -= node.BlockBytes();
  unshared_bytes_ += node.BlockBytes();
  for (size_t i = 0; !node.is_leaf && i < node.count; ++i) Forget(*node.inner().children[i]);
  if (!node.is_leaf || observer_ == nullptr) return;
  CompactWalk walk(node.leaf().items());
  for (CompactItem item; walk.Next(item);) observer_->Removed(item.bytes, node.id);
  free_ids_.push_back(node.id);
}

void ItemTree::Release(Node* node) {
  if (--node->owners > 0) return;
  for (size_t i = 0; !node->is_leaf && i < node->count; ++i) Release(node->inner().children[i]);
  std::free(node);
}

void ItemTree::CopyFrom(const ItemTree& other) {
  DCHECK(size_ == 0);
  Release(root_);
  leaves_.resize(other.leaves_.size());
  free_ids_ = other.free_ids_;
  root_ = CopyOf(*other.root_);
  size_ = other.size_;
  node_bytes_ = other.node_bytes_;
}

ItemTree::Node* ItemTree::CopyOf(Node& from) {
  Node* const copy = Duplicate(from);
  for (size_t i = 0; !from.is_leaf && i < from.count; ++i) {
    if (i + 1 < from.count) PrefetchNode(from.inner().children[i + 1]);
    copy->inner().children[i] = CopyOf(*from.inner().children[i]);
  }
  return copy;
}

std::unique_ptr<ItemTree> ItemTree::Snapshot() {
  auto snapshot = std::make_unique<ItemTree>();
  Release(snapshot->root_);
  snapshot->root_ = root_;
  ++root_->owners;
  snapshot->size_ = size_;
  snapshot->node_bytes_ = node_bytes_;
  unshared_bytes_ = 0;
  return snapshot;
}

size_t ItemTree::CountNodeBytes() const { return root_->CountBytes(); }

// Reading items

ItemRun ItemTree::LeafAt(size_t index) const {
  DCHECK(index < size_);
  Node* node = root_;
  size_t within = index;
  for (size_t total = size_; !node->is_leaf;) {
    const Inner& inner = node->inner();
    const size_t child = inner.ChildAt(total, within);
    total = inner.counts[child];
    node = inner.children[child];
  }
  return {node->leaf().items(), index - within, node->count};
}

ItemRun ItemTree::LeafBefore(double key, FunctionRef<bool(std::string_view)> is_before) const {
  const auto first_is_before = [&is_before](Node* node) {
    while (!node->is_leaf) node = node->inner().children[0];
    return is_before(CompactAt(node->leaf().items(), 0).bytes);
  };
  Node* node = root_;
  size_t first = 0;
  while (!node->is_leaf) {
    const Inner& inner = node->inner();
    size_t child = 0;
    for (size_t left = inner.count; left > 1; left -= left / 2) {
      const double middle = inner.keys[child + left / 2];
      size_t is_less = middle < key ? 1 : 0;  // Arithmetic avoids a mispredicted branch.
      if (!std::islessgreater(middle, key)) [[unlikely]]
        is_less = first_is_before(inner.children[child + left / 2]) ? 1 : 0;
      child += is_less * (left / 2);
    }
    node = inner.children[child];
    PrefetchNode(node);
    for (size_t i = 0; i < child; ++i) first += inner.counts[i];
  }
  return {node->leaf().items(), first, node->count};
}

std::string_view ItemTree::ItemsOf(LeafId leaf) const {
  PrefetchNode(leaves_[leaf]);
  return leaves_[leaf]->items();
}

// Inserting items

void ItemTree::Insert(size_t index, std::string_view item) {
  DCHECK(index <= size_);
  if (size_ == 0) Own(root_).inner().Attach(0, NewLeaf(), 0);
  do {
    if (root_->count == kFanout) RaiseRoot();
  } while (!InsertBelow(Own(root_).inner(), size_, index, item, index == 0 || index == size_));
  ++size_;
}

void ItemTree::RaiseRoot() {
  Inner* const above = NewInner();
  above->Attach(0, root_, size_);
  UpdateKey(*above, 0);
  root_ = above;
}

/// Inserts an item below a node that has space for another child. Returns false if a node was split
/// instead, in which case the caller must retry.
bool ItemTree::InsertBelow(Inner& node, size_t total, size_t index, std::string_view item,
                           bool at_an_end) {
  size_t at = node.ChildAt(total, index);
  Node& child = Own(node.children[at]);
  const size_t bytes = VarintBytes(item.size()) + item.size();
  bool is_alone = false;
  if (!child.is_leaf) {
    if (child.count == kFanout) {
      Split(node, at, !at_an_end ? kFanout / 2 : index == 0 ? 1 : kFanout - 1);
      return false;
    }
    if (!InsertBelow(child.inner(), node.counts[at], index, item, at_an_end)) return false;
  } else {
    if (child.count == kLeafItemsMax ||
        (child.count > 0 && sizeof(Leaf) + child.leaf().bytes + bytes > kNodeBytes)) {
      is_alone = at_an_end || bytes > kNodeBytes / 4 || child.count == 1;
      if (!is_alone || (index > 0 && index < child.count)) {
        Split(node, at, is_alone ? index : child.count / 2);
        return false;
      }
      if (index > 0) ++at;
      index = 0;
      node.Attach(at, NewLeaf(), 0);
    }
    Put(node.children[at], index, item);
  }
  ++node.counts[at];
  if (index == 0) UpdateKey(node, at);
  if (is_alone) MergeAround(node, at);
  return true;
}

/// Makes room for `bytes` in a leaf, before the item at `index`. Returns a pointer to the space.
char* ItemTree::OpenGap(Node*& node, size_t index, size_t bytes) {
  const size_t before = node->leaf().bytes;
  if (Leaf& leaf = node->leaf(); index == 0 && leaf.gap >= bytes) {
    leaf.gap -= bytes;
    leaf.bytes += bytes;
    return leaf.data();
  }
  const size_t offset = node->leaf().OffsetOf(index);
  Leaf& leaf = Resize(node, before + bytes);
  const char* const behind = leaf.data() + offset;
  if (index == 0 && before > 0) leaf.gap = leaf.BlockBytes() - sizeof(Leaf) - leaf.bytes;
  std::memmove(leaf.data() + offset + bytes, behind, before - offset);
  return leaf.data() + offset;
}

void ItemTree::Put(Node*& node, size_t index, std::string_view item) {
  char* const place = OpenGap(node, index, VarintBytes(item.size()) + item.size());
  std::copy(item.begin(), item.end(), PutVarint(place, item.size()));
  ++node->count;
  if (observer_ != nullptr) observer_->Added(item, node->id);
}

inline void ItemTree::UpdateKey(Inner& parent, size_t child) const {
  if (order_ == nullptr) return;
  Node& node = *parent.children[child];
  parent.keys[child] =
      node.is_leaf ? order_->KeyOf(CompactAt(node.leaf().items(), 0).bytes) : node.inner().keys[0];
}

// Appending runs of items

void ItemTree::Append(std::string_view compact) {
  if (compact.empty()) return;
  size_t height = 1;
  for (Node* node = root_; node->count > 0 && !node->inner().children[0]->is_leaf; ++height)
    node = node->inner().children[0];
  for (;; ++height) {
    size_ += Fill(root_, height, compact);
    if (compact.empty()) return;
    RaiseRoot();
  }
}

/// Moves items from the front of `compact` to the end of a node, until either runs out. Returns
/// their number. A leaf has the height 0.
size_t ItemTree::Fill(Node*& node, size_t height, std::string_view& compact) {
  if (Own(node).is_leaf) return FillLeaf(node, compact);
  Inner& inner = node->inner();
  size_t added = 0;
  for (size_t at = inner.count == 0 ? 0 : inner.count - 1U; at < kFanout && !compact.empty();
       ++at) {
    const bool is_new = at == inner.count;
    if (is_new) inner.Attach(at, height == 1 ? NewLeaf() : NewInner(), 0);
    const size_t items = Fill(inner.children[at], height - 1, compact);
    inner.counts[at] += items;
    added += items;
    if (is_new) UpdateKey(inner, at);
  }
  return added;
}

size_t ItemTree::FillLeaf(Node*& node, std::string_view& compact) {
  const size_t held = node->count;
  const size_t before = node->leaf().bytes;
  size_t count = held;
  size_t bytes = 0;
  CompactWalk walk(compact);
  for (CompactItem item; count < kLeafItemsMax && walk.Next(item); ++count) {
    const auto end = static_cast<size_t>(item.bytes.data() + item.bytes.size() - compact.data());
    if (count > 0 && sizeof(Leaf) + before + end > kNodeBytes) break;
    bytes = end;
    if (observer_ != nullptr) observer_->Added(item.bytes, node->id);
  }
  if (count == held) return 0;
  std::memcpy(Resize(node, before + bytes).data() + before, compact.data(), bytes);
  node->count = static_cast<uint8_t>(count);
  compact.remove_prefix(bytes);
  return count - held;
}

// Splitting and merging nodes

/// Moves a node's contents, starting at `first`, to the end of another node. Both nodes must be
/// unshared. Returns the number of items moved.
size_t ItemTree::MoveTail(Node*& from, size_t first, Node*& to) {
  const size_t count = from->count - first;
  size_t items = 0;
  if (from->is_leaf) {
    const size_t offset = from->leaf().OffsetOf(first);
    const std::string_view tail = from->leaf().items().substr(offset);
    const size_t end = to->leaf().bytes;
    std::memcpy(Resize(to, end + tail.size()).data() + end, tail.data(), tail.size());
    if (observer_ != nullptr) observer_->Moved(tail, from->id, to->id);
    Resize(from, offset);
    items = count;
  } else {
    for (size_t i = 0; i < count; ++i) {
      to->inner().Assign(to->count + i, from->inner(), first + i);
      items += from->inner().counts[first + i];
    }
  }
  from->count = static_cast<uint8_t>(first);
  to->count = static_cast<uint8_t>(to->count + count);
  return items;
}

/// Splits an unshared child, moving its contents from index `first` onward to a new right sibling.
void ItemTree::Split(Inner& parent, size_t child, size_t first) {
  Node* right = parent.children[child]->is_leaf ? NewLeaf() : NewInner();
  const size_t items = MoveTail(parent.children[child], first, right);
  parent.counts[child] -= items;
  parent.Attach(child + 1, right, items);
  UpdateKey(parent, child + 1);
}

/// Merges a child that is nearly empty with a neighbour, if the two fit together.
void ItemTree::MergeAround(Inner& parent, size_t child) {
  Node& node = *parent.children[child];
  if (!node.FitsWith(node)) return;  // Returning early avoids cache misses on the neighbours.
  const bool with_left = child > 0 && node.FitsWith(*parent.children[child - 1]);
  if (!with_left && (child + 1 == parent.count || !node.FitsWith(*parent.children[child + 1])))
    return;
  const size_t left = with_left ? child - 1 : child;
  Own(parent.children[left]);
  Own(parent.children[left + 1]);
  parent.counts[left] += MoveTail(parent.children[left + 1], 0, parent.children[left]);
  Discard(parent.children[left + 1]);
  parent.Detach(left + 1);
}

// Erasing items

void ItemTree::Erase(size_t index, size_t count) {
  DCHECK(index + count <= size_);
  if (count == 0) return;
  // The first nodes of a queue will soon be empty, so merging them would be wasted work.
  EraseBelow(Own(root_).inner(), size_, index, count, /*merges=*/index > 0);
  size_ -= count;
  LowerRoot();
}

void ItemTree::EraseIf(FunctionRef<bool(std::string_view)> erases) {
  size_ = Filter(root_, erases);
  LowerRoot();
}

/// Implements EraseIf for one node, and returns the number of items that are left below it.
size_t ItemTree::Filter(Node*& node, FunctionRef<bool(std::string_view)> erases) {
  if (Own(node).is_leaf) return FilterLeaf(node, erases);
  size_t kept = 0;
  Inner& inner = node->inner();
  for (size_t at = 0; at < inner.count;) {
    if (at + 1 < inner.count) PrefetchNode(inner.children[at + 1]);
    inner.counts[at] = Filter(inner.children[at], erases);
    kept += inner.counts[at];
    if (inner.counts[at] > 0) {
      UpdateKey(inner, at++);
    } else {
      Discard(inner.children[at]);
      inner.Detach(at);
    }
  }
  return kept;
}

size_t ItemTree::FilterLeaf(Node*& node, FunctionRef<bool(std::string_view)> erases) {
  Leaf& leaf = node->leaf();
  char* end = leaf.data();
  CompactWalk walk(leaf.items());
  for (CompactItem item; walk.Next(item);) {
    if (erases(item.bytes)) {
      --leaf.count;
      if (observer_ != nullptr) observer_->Removed(item.bytes, leaf.id);
      continue;
    }
    const auto bytes = static_cast<size_t>(item.bytes.data() + item.bytes.size() - item.start);
    if (end != item.start) std::memmove(end, item.start, bytes);
    end += bytes;
  }
  return Resize(node, static_cast<size_t>(end - leaf.data())).count;
}

/// Removes roots that have only one inner node below them.
void ItemTree::LowerRoot() {
  while (root_->count == 1 && !root_->inner().children[0]->is_leaf) {
    Node* const below = root_->inner().children[0];
    Own(root_).count = 0;
    Discard(root_);
    root_ = below;
  }
}

/// Returns whether `node` has lost a child.
bool ItemTree::EraseBelow(Inner& node, size_t total, size_t index, size_t count, bool merges) {
  const size_t children = node.count;
  const size_t first = node.ChildAt(total, index);
  size_t at = first;
  bool has_shrunk = false;  // a child may now fit with its neighbour
  for (; count > 0; index = 0) {
    const size_t here = std::min<size_t>(count, node.counts[at] - index);
    count -= here;
    if (here == node.counts[at]) {
      Discard(node.children[at]);
      node.Detach(at);
      continue;
    }
    if (Own(node.children[at]).is_leaf) {
      Cut(node.children[at], index, here);
      // A leaf that loses only its first item is probably the head of a consumer's queue.
      has_shrunk |= index > 0 || here > 1;
    } else {
      has_shrunk |= EraseBelow(node.children[at]->inner(), node.counts[at], index, here, merges);
    }
    node.counts[at] -= here;
    if (index == 0) UpdateKey(node, at);
    ++at;
  }
  while (merges && has_shrunk && at-- > first)
    MergeAround(node, std::min<size_t>(at, node.count - 1U));
  return node.count < children;
}

void ItemTree::Cut(Node*& node, size_t index, size_t count) {
  Leaf& leaf = node->leaf();
  const size_t offset = leaf.OffsetOf(index);
  const std::string_view rest = leaf.items().substr(offset);
  const size_t bytes = CompactOffset(rest, count);
  CompactWalk walk(rest.substr(0, bytes));
  for (CompactItem item; observer_ != nullptr && walk.Next(item);)
    observer_->Removed(item.bytes, leaf.id);
  leaf.count = static_cast<uint8_t>(leaf.count - count);
  if (index == 0) {
    leaf.gap += bytes;
    leaf.bytes -= bytes;
    return;
  }
  std::memmove(leaf.data() + offset, rest.data() + bytes, rest.size() - bytes);
  Resize(node, leaf.bytes - bytes);
}

}  // namespace cloakroom
