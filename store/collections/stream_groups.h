#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/collections/pending_entries.h"
#include "store/op/group_element.h"
#include "store/table/element.h"

namespace cloakroom {

struct StreamConsumer {
  TimeMs seen = 0;  // see GroupElement
  TimeMs active = GroupElement::kNone;
  size_t pending = 0;
  uint32_t number = 0;  // unique in its group; differs between nodes
};

/// A consumer group. It stores each pending entry twice, to find it by id and by consumer.
class StreamGroup {
 public:
  using Consumers = std::map<std::string, StreamConsumer, std::less<>>;

  [[nodiscard]] StreamId last() const { return last_; }
  /// How many entries were added up to last(), or GroupElement::kNone.
  [[nodiscard]] int64_t entries_read() const { return entries_read_; }
  [[nodiscard]] const Consumers& consumers() const { return consumers_; }
  [[nodiscard]] const StreamConsumer* FindConsumer(std::string_view name) const;
  [[nodiscard]] const PendingEntries& pending() const { return by_id_; }
  [[nodiscard]] std::string_view OwnerOf(const PendingEntry& entry) const {
    return numbered_[entry.consumer]->first;
  }
  /// Visits the pending entries from the id `first` on, as long as `visit` returns true.
  ///   owner  nullptr: those of all consumers
  template <typename Visit>
  void WhilePending(StreamId first, const StreamConsumer* owner, Visit&& visit) const {
    if (owner == nullptr) return by_id_.While(by_id_.Find(first).index, visit);
    by_consumer_.While(
        by_consumer_.Find(first, owner->number).index,
        [&](const PendingEntry& each) { return each.consumer == owner->number && visit(each); });
  }

 private:
  friend class StreamGroups;

  /// The number of the group's elements, including itself.
  [[nodiscard]] size_t size() const { return 1 + consumers_.size() + by_id_.size(); }
  [[nodiscard]] size_t memory_bytes() const;
  /// Copies all but the pending entries into this new group.
  void CopyConsumers(const StreamGroup& from);
  void Put(const GroupElement& element);
  void PutPending(const PendingEntry& entry);
  /// Has the effect of PutPending for each of `entries`, which it reorders.
  void PutAllPending(std::vector<PendingEntry>& entries);
  [[nodiscard]] StreamConsumer& AddConsumer(std::string_view name);
  void RemoveConsumer(std::string_view name);
  /// Returns the index in by_id_ at which the entry was, or would have been.
  size_t RemovePending(StreamId id);
  void Drain(size_t budget);

  StreamId last_;
  int64_t entries_read_ = GroupElement::kNone;
  Consumers consumers_;
  std::vector<Consumers::value_type*> numbered_;
  std::vector<uint32_t> free_numbers_;
  size_t name_bytes_ = 0;  // of all consumers
  PendingEntries by_id_{PendingEntries::Sorted::kById};
  PendingEntries by_consumer_{PendingEntries::Sorted::kByConsumerAndId};
};

/// The consumer groups of a stream, as a collection of GroupElements.
class StreamGroups {
 public:
  class Bulk;
  using Groups = std::map<std::string, StreamGroup, std::less<>>;
  /// Upper bounds on the memory of a new element, without its names.
  static constexpr size_t kGroupBytesMax = 3 << 10;
  static constexpr size_t kMemberBytesMax = 192;

  [[nodiscard]] const Groups& all() const { return groups_; }
  [[nodiscard]] const StreamGroup* Find(std::string_view name) const;
  /// The element that has the name of `named`, if there is one.
  [[nodiscard]] std::optional<GroupElement> Current(const GroupElement& named) const;
  /// Visits the elements in their order, as long as `visit` returns true. Returns whether it
  /// always did.
  ///   after  the visit begins after this name, which need not exist. Empty: at the first element
  bool While(std::string_view after, FunctionRef<bool(const GroupElement&)> visit) const;

  /// The number of elements.
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t memory_bytes() const { return bytes_; }
  /// Computes memory_bytes() from all groups, for tests.
  [[nodiscard]] size_t CountBytes() const;

  /// See WriteBatch::GroupPut and GroupRemove. O(log size), but removing a group or a consumer
  /// takes up to one pass over the group.
  void Put(const GroupElement& element);
  void Remove(const GroupElement& element);
  /// Moves a group to `other`, which has none of that name, if it exists. O(log size).
  void MoveGroup(std::string_view name, StreamGroups& other);
  /// Frees about `budget` elements. Afterwards the groups can only be drained or destroyed.
  void Drain(size_t budget);

  /// O(size).
  [[nodiscard]] StreamGroups Copy() const;
  /// Returns a copy that only While can read, and that shares the pending entries until they
  /// change. O(groups + consumers).
  [[nodiscard]] StreamGroups Snapshot();
  /// An upper bound on the memory that only the last snapshot holds.
  [[nodiscard]] size_t unshared_bytes() const { return unshared_bytes_; }

 private:
  [[nodiscard]] static size_t BytesOf(const Groups::value_type& group);
  /// Runs `change`, and updates the totals.
  template <typename Change>
  void Edit(Groups::iterator group, Change change);
  Groups::node_type Extract(Groups::iterator group);
  void Count(const Groups::value_type& group);

  Groups groups_;
  size_t size_ = 0;
  size_t bytes_ = 0;
  size_t unshared_bytes_ = 0;
};

/// Puts many elements, with the same result as StreamGroups::Put. It holds pending entries back, to
/// add them in sorted runs. Nothing else may use the groups until Finish.
class StreamGroups::Bulk {
 public:
  explicit Bulk(StreamGroups& groups) : groups_(groups), group_(groups.groups_.end()) {}

  void Put(const GroupElement& element);
  void Finish();

 private:
  StreamGroups& groups_;
  Groups::iterator group_;  // of the held entries
  std::vector<PendingEntry> held_;
};

/// Visits `element` as an element of its stream. A loop passes `scratch`, a temporary buffer.
void VisitGroupElement(const GroupElement& element, std::string& scratch, VisitElement visit);
inline void VisitGroupElement(const GroupElement& element, VisitElement visit) {
  std::string scratch;
  VisitGroupElement(element, scratch, visit);
}
/// The name of `element`.
[[nodiscard]] std::string NameOf(const GroupElement& element);

}  // namespace cloakroom
