#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/collections/item_sequence.h"
#include "store/collections/member_index.h"
#include "store/collections/scored.h"

namespace cloakroom {

/// A large sorted set: an ordered tree of Scored items, and an index from members to leaves.
class LargeSortedSet final : private ItemTree::Order,
                             private ItemTree::Observer,
                             public ItemCollection {
 public:
  explicit LargeSortedSet(uint64_t hash_seed) : ItemCollection(this, this), seed_(hash_seed) {}

  /// The collection of a sorted set that has Encoding::kTable.
  [[nodiscard]] static LargeSortedSet& Of(const Entry& entry) {
    return *static_cast<LargeSortedSet*>(CollectionOf(entry));
  }
  /// O(1).
  [[nodiscard]] std::optional<double> ScoreOf(std::string_view member) const;
  /// Visits some members and returns the next cursor, as Table::Scan does.
  uint64_t Scan(uint64_t cursor, FunctionRef<void(const Scored&)> visit) const;
  /// Adds a member or updates its score, and returns its rank. O(log size).
  ///   scratch  a temporary buffer; overwritten
  size_t Put(const Scored& scored, std::string& scratch);
  /// Puts members with valid scores. New members that extend the set at either end need no search:
  /// snapshots and our dumps list them in ascending order, and Redis's dumps in descending order.
  void PutAll(ElementRun members, std::string& scratch);
  /// Ignores an absent member. O(log size).
  void Remove(std::string_view member);
  /// Prefetches what the removal of the first members needs, for a set that is used as a queue.
  void PrefetchFront() const;

  [[nodiscard]] Table::Memory memory() const override;
  [[nodiscard]] std::unique_ptr<Collection> Copy() const override;
  [[nodiscard]] bool Load(ElementRun elements) override;
  bool Drain(size_t budget) override;

 private:
  [[nodiscard]] uint32_t HashOf(std::string_view member) const;
  [[nodiscard]] std::optional<double> ScoreOf(std::string_view member, uint32_t hash) const;
  void VisitItem(std::string_view item, ByteBuffer& scratch, VisitElement visit) const override;
  [[nodiscard]] double KeyOf(std::string_view item) const override;
  void Added(std::string_view item, ItemTree::LeafId leaf) override;
  void Removed(std::string_view item, ItemTree::LeafId leaf) override;
  void Moved(std::string_view items, ItemTree::LeafId from, ItemTree::LeafId to) override;

  const uint64_t seed_;
  MemberIndex index_;
};

// Readers for small and large sorted sets. To read by rank, use an ItemView and Scored::Of.

/// The score of `member` among the encoded items, or nullopt if it is absent. O(items).
[[nodiscard]] std::optional<double> FindScore(std::string_view compact, std::string_view member);
/// The score of `member` in the sorted set `entry`, which may be nullptr.
[[nodiscard]] std::optional<double> SortedScore(const Entry* entry, std::string_view member);
/// The number of members before `scored`, which is its rank if it is in the set. O(log size).
[[nodiscard]] size_t SortedRank(const ItemView& set, const Scored& scored);
/// Visits some members and returns the next cursor. A small set is visited whole, in its order.
uint64_t SortedScan(const Entry& entry, uint64_t cursor, FunctionRef<void(const Scored&)> visit);

}  // namespace cloakroom
