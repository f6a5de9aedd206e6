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

/// The table of one database, and two things that are derived from its collections:
///
/// - the sum of the memory of all large collections that its entries own;
/// - a timer for each hash whose fields have deadlines, set to the earliest of them.
///
/// Collections must therefore be added, changed and erased through this class. Strings need
/// only table().
class Database {
 public:
  /// nullptr if the database is unused. Functions that modify it or sum over it need a table.
  [[nodiscard]] Table* table() const { return table_.get(); }
  /// The keys with a field timer, and its deadline. nullptr if no key ever had one.
  [[nodiscard]] const Table* field_timers() const { return field_timers_.get(); }

  /// Creates the table. `options` must outlive the database.
  void Open(const Table::Options& options);
  /// Moves all entries to `detached`, and leaves the database unused. O(1).
  void Flush(DetachedTables& detached);

  /// Starts tracking the value of a new entry that was moved, copied or loaded.
  void Adopt(const KeyRef& key, const Entry& entry);
  /// Stops tracking a value whose ownership has passed to another entry.
  void Disown(const KeyRef& key, const Entry& entry);
  /// Stops tracking a value that is about to be replaced, and detaches its Collection.
  void Release(const KeyRef& key, const Entry& entry, DetachedTables& detached);
  void Erase(const KeyRef& key, Entry* entry, DetachedTables& detached);

  /// Applies a collection op. Returns false if no element is left: the caller must erase the
  /// entry.
  [[nodiscard]] bool Apply(const Op& op, const KeyRef& key, CollectionEdit& edit);
  /// Frees expired fields of a hash that still has live ones. See HashFreeDead.
  void FreeDeadFields(const KeyRef& key, CollectionEdit& edit, size_t budget);
  /// Erases up to `budget` timers that are due at `now`, and adds their keys to `due`. The
  /// caller must erase each hash or free its expired fields. Returns false if more are due.
  bool FireFieldTimers(TimeMs now, size_t budget, std::vector<std::string>& due);

  // Like the Table functions of the same names, but for the whole database.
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
