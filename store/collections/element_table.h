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

/// A large hash or set: a Table with one entry per element. It stores the hash seed, so a lookup
/// needs only the collection's entry. Field deadlines are stored in the entries and indexed by a
/// tree.
class ElementTable final : public Collection {
 public:
  /// The maximum overhead per element: its header, size-class rounding, and its share of a freshly
  /// split segment.
  static constexpr size_t kElementBytes = Entry::kHeaderBytes + 16 + 16;
  /// The approximate size of one deadline in the tree.
  static constexpr size_t kDeadlineBytes = 24;

  /// The index is sized for `expected` elements.
  explicit ElementTable(uint64_t hash_seed, size_t expected = 0);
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
  /// The entry of the element `name`, even if expired, or nullptr.
  [[nodiscard]] const Entry* Find(std::string_view name) const;
  /// Visits the elements that are live at `now`, in the order of a scan but faster.
  void ForEach(TimeMs now, VisitElement visit) const;

  /// Sets the value and deadline of an element, and adds it if it is absent. O(1), and O(log size)
  /// if its deadline changes.
  void Put(const Element& element);
  /// Puts at most kRunElementsMax elements, with overlapping cache misses.
  void PutAll(ElementRun elements);
  /// Removes the elements `names`, ignoring absent ones. Returns whether any elements remain.
  [[nodiscard]] bool Remove(ElementReader names);
  /// Sets the deadline of the element `name`, if it is live at `now`. O(log size).
  void SetDeadline(std::string_view name, TimeMs deadline, TimeMs now);
  /// Removes the element `name` if it is expired at `now`. Returns whether it did.
  bool RemoveIfDead(std::string_view name, TimeMs now);
  /// Removes the element with the earliest deadline if it is expired. Returns whether it did.
  bool RemoveOneDead(TimeMs now);

  /// O(expired elements).
  [[nodiscard]] size_t CountLive(TimeMs now) const;
  [[nodiscard]] bool AnyLive(TimeMs now) const;
  /// The earliest deadline after `now`, or kNoDeadline.
  [[nodiscard]] TimeMs NextDeadline(TimeMs now) const;

  [[nodiscard]] size_t size() const override { return table_.size(); }
  [[nodiscard]] Table::Memory memory() const override;
  [[nodiscard]] size_t CountBlockBytes() const override { return table_.CountBlockBytes(); }
  [[nodiscard]] std::unique_ptr<Collection> Copy() const override;
  [[nodiscard]] bool Load(ElementRun elements) override;
  bool Drain(size_t budget) override;
  [[nodiscard]] std::unique_ptr<Capture> BeginCapture(TimeMs time, TakeElement take) override;
  [[nodiscard]] bool captured() const override { return table_.captured(); }

 private:
  struct Deadlines;

  [[nodiscard]] static Position Locate(const void* context, std::string_view name);
  [[nodiscard]] KeyRef Ref(std::string_view name) const { return {name, Locate(this, name)}; }
  void Put(const KeyRef& name, const Element& element);
  void SetDeadline(const KeyRef& name, Entry* entry, TimeMs deadline);
  void Erase(const KeyRef& name, Entry* entry);

  const uint64_t seed_;
  Table table_;
  std::unique_ptr<Deadlines> deadlines_;  // nullptr: no element has a deadline
};

}  // namespace cloakroom
