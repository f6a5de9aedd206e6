#pragma once

#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>

#include "store/base/check.h"
#include "store/base/position.h"
#include "store/table/entry.h"
#include "store/table/table.h"

namespace cloakroom {

/// The members of a large hash (field -> value) or set (member -> nothing). The entry's value is a
/// pointer to this object, which the entry owns. The hash seed is kept here too, so that a lookup
/// needs nothing but the entry.
///
/// A field of a hash may have a deadline, which stands in its entry. A tree orders such fields by
/// their deadlines. So whoever changes `table` does so through the functions here.
struct Collection {
  /// About how much memory the tree takes for a deadline.
  static constexpr size_t kDeadlineBytes = 24;

  explicit Collection(uint64_t hash_seed);
  ~Collection();
  Collection(const Collection&) = delete;
  Collection& operator=(const Collection&) = delete;

  /// Hashes a field or member.
  [[nodiscard]] KeyRef Ref(std::string_view member) const;
  /// Sets the value and deadline of `member`, and adds it if it is absent. O(1), and O(log size)
  /// if its deadline changes.
  void Put(std::string_view member, std::string_view value, TimeMs deadline = kNoDeadline);
  /// Removes `member`. False: it was absent.
  bool Remove(std::string_view member);
  /// `entry` is that of `member`. O(log size).
  void SetDeadline(const KeyRef& member, Entry* entry, TimeMs deadline);
  /// Removes `member` if it is dead at `now`. Returns whether it was.
  bool RemoveIfDead(std::string_view member, TimeMs now);
  /// Removes the member whose deadline is the earliest, if it is dead at `now`. False: none is.
  bool RemoveOneDead(TimeMs now);

  /// O(dead members).
  [[nodiscard]] size_t CountLive(TimeMs now) const;
  [[nodiscard]] bool AnyLive(TimeMs now) const;
  /// The earliest deadline after `now`, or kNoDeadline.
  [[nodiscard]] TimeMs NextDeadline(TimeMs now) const;
  /// The memory of the table and the tree. O(1).
  [[nodiscard]] Table::Memory memory() const;
  /// Frees about `budget` members of a collection that was set aside. See Table::Drain.
  bool Drain(size_t budget);

  const uint64_t seed;
  Table table;

 private:
  struct Deadlines;
  void Erase(const KeyRef& member, Entry* entry);

  std::unique_ptr<Deadlines> deadlines_;  // nullptr: no member has a deadline
};

/// A copy of `collection` with a table of its own. O(size).
[[nodiscard]] std::unique_ptr<Collection> CopyCollection(const Collection& collection);

/// The collection of an entry that has Encoding::kTable.
[[nodiscard]] inline Collection* CollectionOf(const Entry& entry) {
  DCHECK(entry.encoding() == Encoding::kTable);
  Collection* collection = nullptr;
  std::memcpy(&collection, entry.value().data(), sizeof(void*));
  return collection;
}

}  // namespace cloakroom
