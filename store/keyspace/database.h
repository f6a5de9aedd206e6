#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "store/collections/collection_edit.h"
#include "store/keyspace/detached.h"
#include "store/op/op_reader.h"
#include "store/table/memory_budget.h"
#include "store/table/table.h"

namespace cloakroom {

/// The table of one database, and the two things that must follow the collections in it:
///
/// - the sum of the memory of all large collections that its entries own;
/// - a timer for each hash whose fields have deadlines, set to the earliest of them.
///
/// So a collection comes, changes and goes through the functions here. A string needs only table().
class Database {
 public:
  /// nullptr: the database is unused. The functions that change it, or sum over it, need a table.
  [[nodiscard]] Table* table() const { return table_.get(); }
  /// The keys that have a timer for their fields, with its deadline. nullptr: none ever had one.
  [[nodiscard]] const Table* field_timers() const { return field_timers_.get(); }

  /// Makes the table. `options` must outlive the database.
  void Open(const Table::Options& options);
  /// Sets all entries aside, and leaves the database unused. O(1).
  void Flush(DetachedTables& detached);

  /// Takes over the value of a new entry of `key`, which was moved, copied or loaded.
  void Adopt(const KeyRef& key, const Entry& entry);
  /// Gives up the value of the entry of `key`, which another entry has taken over.
  void Disown(const KeyRef& key, const Entry& entry);
  /// Gives up the value of an entry that is about to be replaced, and sets its Collection aside.
  void Release(const KeyRef& key, const Entry& entry, DetachedTables& detached);
  void Erase(const KeyRef& key, Entry* entry, DetachedTables& detached);

  /// Applies the op of a collection. False: no element is left, and the caller erases the entry.
  [[nodiscard]] bool Apply(const Op& op, const KeyRef& key, CollectionEdit& edit);
  /// Frees dead fields of a hash that lives on. See HashFreeDead.
  void FreeDeadFields(const KeyRef& key, CollectionEdit& edit, size_t budget);
  /// Erases up to `budget` timers that are due at `now`, and adds their keys to `due`. The caller
  /// must erase each hash or free its dead fields. False: more are due.
  bool FireFieldTimers(TimeMs now, size_t budget, std::vector<std::string>& due);

  // Table's functions of the same names, for all that the database has.
  bool Compact(size_t budget);
  void MarkStablePages();
  [[nodiscard]] TimeMs NextDue() const;
  [[nodiscard]] Table::Memory memory() const;
  [[nodiscard]] size_t CountBlockBytes() const;
  /// Adds the memory that counts against a limit to `use`.
  void AddUse(MemoryUse& use) const;

 private:
  void Count(const Entry* entry);
  void Uncount(const Entry* entry);
  void UpdateFieldTimer(const KeyRef& key, const Entry& entry);
  void DropFieldTimer(const KeyRef& key);

  std::unique_ptr<Table> table_;
  std::unique_ptr<Table> field_timers_;
  const Table::Options* options_ = nullptr;
  Table::Memory inside_;  // of all collections that the entries own
};

}  // namespace cloakroom
