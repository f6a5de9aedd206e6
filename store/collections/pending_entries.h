#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "store/base/time.h"
#include "store/collections/item_tree.h"
#include "store/op/stream_element.h"

namespace cloakroom {

/// A stream entry that a group has delivered, and that no consumer has acknowledged.
struct PendingEntry {
  StreamId id;
  TimeMs delivered = 0;  // in store time
  int64_t deliveries = 0;
  uint32_t consumer = 0;  // see StreamConsumer::number
};

/// A sorted sequence of pending entries. All have the same size, so a leaf is searched by halves.
class PendingEntries final : private ItemTree::Order {
 public:
  enum class Sorted : uint8_t { kById, kByConsumerAndId };
  explicit PendingEntries(Sorted sorted) : sorted_(sorted), tree_(new ItemTree(this)) {}
  PendingEntries(const PendingEntries&) = delete;
  PendingEntries& operator=(const PendingEntries&) = delete;

  [[nodiscard]] size_t size() const { return tree_->size(); }
  [[nodiscard]] const ItemTree& tree() const { return *tree_; }

  struct Place {
    size_t index = 0;  // where the entry is, or would be inserted
    std::optional<PendingEntry> found{};
  };
  /// `consumer` matters only if the sequence is sorted by it. O(log size).
  [[nodiscard]] Place Find(StreamId id, uint32_t consumer = 0) const;
  /// Visits the entries from index `first` on, as long as `visit` returns true.
  template <typename Visit>
  void While(size_t first, Visit&& visit) const {
    while (first < size()) {
      const ItemRun run = tree_->LeafAt(first);
      for (; first < run.first + run.count; ++first)
        if (!visit(EntryOf(ItemAt(run, first - run.first)))) return;
    }
  }

  /// Precondition: `index` is the entry's Place, and it is not there.
  void Insert(size_t index, const PendingEntry& entry);
  /// Whether the place of `entry` is the end of the sequence.
  [[nodiscard]] bool IsAfterAll(const PendingEntry& entry) const;
  /// Precondition: `entries` are absent, distinct, and sorted like the sequence.
  void InsertSorted(std::span<const PendingEntry> entries);
  void Erase(size_t index, size_t count = 1) { tree_->Erase(index, count); }
  /// Removes all entries of a consumer. O(size).
  void EraseAllOf(uint32_t consumer);
  /// Precondition: this sequence is empty. O(size).
  void CopyFrom(const PendingEntries& other) { tree_->CopyFrom(*other.tree_); }
  /// Replaces the entries with a snapshot of `other`, which can only be read. O(1).
  void Share(PendingEntries& other) { tree_ = other.tree_->Snapshot(); }

 private:
  // An item is a PendingEntry as it is in memory, without the padding. One byte of size precedes
  // it.
  static constexpr size_t kItemBytes = offsetof(PendingEntry, consumer) + sizeof(uint32_t);

  [[nodiscard]] static const char* ItemAt(const ItemRun& run, size_t index) {
    return run.compact.data() + index * (1 + kItemBytes) + 1;
  }
  [[nodiscard]] static PendingEntry EntryOf(const char* item) {
    PendingEntry entry;
    std::memcpy(static_cast<void*>(&entry), item, kItemBytes);
    return entry;
  }
  [[nodiscard]] uint32_t Rank(uint32_t consumer) const {
    return sorted_ == Sorted::kById ? 0 : consumer;
  }
  [[nodiscard]] double KeyFor(StreamId id, uint32_t consumer) const;
  [[nodiscard]] double KeyOf(std::string_view item) const override;

  const Sorted sorted_;
  std::unique_ptr<ItemTree> tree_;
};

}  // namespace cloakroom
