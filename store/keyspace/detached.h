#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <vector>

#include "store/collections/collection.h"
#include "store/table/table.h"

namespace cloakroom {

/// Tables that readers can no longer reach: flushed databases and erased collections. Detaching
/// one is O(1), and it is freed incrementally. A table that a TableCapture still reads is kept
/// until the capture is done.
class DetachedTables {
 public:
  /// Adds a flushed database. `inside` is the memory of the collections that its entries point to.
  void Add(std::unique_ptr<Table> table, const Table::Memory& inside);
  /// Adds an erased collection. A small one is freed immediately.
  void Add(std::unique_ptr<Collection> collection);

  /// Frees about `budget` entries. Returns the remaining budget.
  size_t Drain(size_t budget);
  /// Frees all tables except captured ones. A database without collections is freed page by page.
  void FreeAll();

  /// The number of entries waiting to be freed. O(detached tables).
  [[nodiscard]] size_t size() const;
  [[nodiscard]] bool empty() const {
    return databases_.empty() && collections_.empty() && held_databases_.empty() &&
           held_collections_.empty();
  }
  /// Whether Drain has nothing to do at the moment. Captured tables may still wait.
  [[nodiscard]] bool Drained() const { return databases_.empty() && collections_.empty(); }
  [[nodiscard]] Table::Memory memory() const;
  /// The total number of entries freed so far.
  [[nodiscard]] uint64_t freed() const { return freed_; }

 private:
  struct Flushed {
    std::unique_ptr<Table> table;
    bool has_collections;
  };

  size_t DrainCollection(size_t budget);
  size_t DrainTable(size_t budget);
  void TakeUpHeld();

  std::vector<Flushed> databases_;
  std::vector<std::unique_ptr<Collection>> collections_;
  // Tables that were being captured when they were last checked.
  std::deque<Flushed> held_databases_;
  std::deque<std::unique_ptr<Collection>> held_collections_;
  Table::Memory inside_;  // of collections: those here, and those that databases_ point to
  uint64_t freed_ = 0;
};

}  // namespace cloakroom
