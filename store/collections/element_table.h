#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "store/base/position.h"
#include "store/collections/collection.h"
#include "store/op/op_reader.h"
#include "store/table/element.h"
#include "store/table/table.h"

namespace cloakroom {

/// A large hash or set: a Table with one entry for each element. The hash seed is kept here too, so
/// that a lookup needs nothing but the entry of the collection.
///
/// A field of a hash may have a deadline, which stands in its entry. A tree orders such fields by
/// their deadlines.
class ElementTable final : public Collection {
 public:
  /// The most memory that an element takes beside its bytes: the header and the rounding of its
  /// block, and its place in a segment that has just split.
  static constexpr size_t kElementBytes = Entry::kHeaderBytes + 16 + 16;
  /// About how much memory the tree takes for a deadline.
  static constexpr size_t kDeadlineBytes = 24;

  explicit ElementTable(uint64_t hash_seed);
  ~ElementTable() override;

  /// The table of a hash or set that has Encoding::kTable.
  [[nodiscard]] static ElementTable& Of(const Entry& entry) {
    return *static_cast<ElementTable*>(CollectionOf(entry));
  }
  /// The element that an entry of table() holds.
  [[nodiscard]] static Element ElementOf(const Entry& entry) {
    return {entry.key(), entry.value(), entry.deadline()};
  }
  [[nodiscard]] const Table& table() const { return table_; }
  /// The entry of the element `name`, dead or alive, or nullptr.
  [[nodiscard]] const Entry* Find(std::string_view name) const;

  /// Sets the value and deadline of an element, and adds it if it is absent. O(1), and O(log size)
  /// if its deadline changes.
  void Put(const Element& element);
  /// Removes the elements `names`, and ignores absent ones. Returns whether any is left.
  [[nodiscard]] bool Remove(ElementReader names);
  /// Sets the deadline of the element `name`, if it lives at `now`. O(log size).
  void SetDeadline(std::string_view name, TimeMs deadline, TimeMs now);
  /// Removes the element `name` if it is dead at `now`. Returns whether it was.
  bool RemoveIfDead(std::string_view name, TimeMs now);
  /// Removes the element whose deadline is the earliest, if it is dead at `now`. False: none is.
  bool RemoveOneDead(TimeMs now);

  /// O(dead elements).
  [[nodiscard]] size_t CountLive(TimeMs now) const;
  [[nodiscard]] bool AnyLive(TimeMs now) const;
  /// The earliest deadline after `now`, or kNoDeadline.
  [[nodiscard]] TimeMs NextDeadline(TimeMs now) const;

  [[nodiscard]] size_t size() const override { return table_.size(); }
  [[nodiscard]] Table::Memory memory() const override;
  [[nodiscard]] size_t CountBlockBytes() const override { return table_.CountBlockBytes(); }
  [[nodiscard]] std::unique_ptr<Collection> Copy() const override;
  [[nodiscard]] bool Load(const Element& element) override;
  bool Drain(size_t budget) override;
  [[nodiscard]] std::unique_ptr<Capture> BeginCapture(TimeMs time, TakeElement take) override;
  [[nodiscard]] bool captured() const override { return table_.captured(); }

 private:
  struct Deadlines;

  [[nodiscard]] static Position Locate(const void* context, std::string_view name);
  [[nodiscard]] KeyRef Ref(std::string_view name) const { return {name, Locate(this, name)}; }
  void SetDeadline(const KeyRef& name, Entry* entry, TimeMs deadline);
  void Erase(const KeyRef& name, Entry* entry);

  const uint64_t seed_;
  Table table_;
  std::unique_ptr<Deadlines> deadlines_;  // nullptr: no element has a deadline
};

}  // namespace cloakroom
