#include "store/keyspace/detached.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace cloakroom {
namespace {

constexpr size_t kFreeAtOnce = 64;  // Collections up to this size are freed immediately.

}  // namespace

void DetachedTables::Add(std::unique_ptr<Table> table, const Table::Memory& inside) {
  if (table == nullptr) return;
  inside_ += inside;
  Flushed database{std::move(table), inside.Total() > 0};
  if (database.table->captured())
    held_databases_.push_back(std::move(database));
  else
    databases_.push_back(std::move(database));
}

void DetachedTables::Add(std::unique_ptr<Collection> collection) {
  if (collection->captured()) {
    inside_ += collection->memory();
    return held_collections_.push_back(std::move(collection));
  }
  if (collection->size() <= kFreeAtOnce) {
    freed_ += collection->size();
    return;
  }
  inside_ += collection->memory();
  collections_.push_back(std::move(collection));
}

// Collections are freed first so that they never pile up, since draining a database adds more.
size_t DetachedTables::Drain(size_t budget) {
  TakeUpHeld();
  while (budget > 0 && !Drained())
    budget -= collections_.empty() ? DrainTable(budget) : DrainCollection(budget);
  return budget;
}

// Checks the oldest held table of each kind. If its capture has finished, the table can be drained.
// Otherwise it moves to the back of the queue.
void DetachedTables::TakeUpHeld() {
  if (!held_databases_.empty()) {
    Flushed database = std::move(held_databases_.front());
    held_databases_.pop_front();
    if (database.table->captured())
      held_databases_.push_back(std::move(database));
    else
      databases_.push_back(std::move(database));
  }
  if (!held_collections_.empty()) {
    std::unique_ptr<Collection> collection = std::move(held_collections_.front());
    held_collections_.pop_front();
    if (collection->captured())
      held_collections_.push_back(std::move(collection));
    else
      collections_.push_back(std::move(collection));
  }
}

void DetachedTables::FreeAll() {
  for (size_t i = held_databases_.size() + held_collections_.size(); i > 0; --i) TakeUpHeld();
  std::erase_if(databases_, [this](const Flushed& database) {
    if (database.has_collections || database.table->HasCompressed()) return false;
    freed_ += database.table->size();
    return true;
  });
  (void)Drain(std::numeric_limits<size_t>::max());
}

size_t DetachedTables::DrainCollection(size_t budget) {
  Collection& collection = *collections_.back();
  const size_t before = collection.size();
  inside_ -= collection.memory();
  const bool done = collection.Drain(budget);
  const size_t freed = before - collection.size();
  freed_ += freed;
  if (done)
    collections_.pop_back();
  else
    inside_ += collection.memory();
  return done ? std::clamp<size_t>(freed, 1, budget) : budget;
}

size_t DetachedTables::DrainTable(size_t budget) {
  Table& table = *databases_.back().table;
  const size_t before = table.size();
  const bool done = table.Drain(budget, [this](Entry* entry) {
    if (entry->encoding() != Encoding::kTable) return;
    std::unique_ptr<Collection> collection = TakeCollection(*entry);
    inside_ -= collection->memory();
    Add(std::move(collection));
  });
  const size_t freed = before - table.size();
  freed_ += freed;
  if (done) databases_.pop_back();
  return done ? std::clamp<size_t>(freed, 1, budget) : budget;
}

size_t DetachedTables::size() const {
  size_t sum = 0;
  for (const Flushed& database : databases_) sum += database.table->size();
  for (const auto& collection : collections_) sum += collection->size();
  for (const Flushed& database : held_databases_) sum += database.table->size();
  for (const auto& collection : held_collections_) sum += collection->size();
  return sum;
}

Table::Memory DetachedTables::memory() const {
  Table::Memory sum = inside_;
  for (const Flushed& database : databases_) sum += database.table->memory();
  for (const Flushed& database : held_databases_) sum += database.table->memory();
  return sum;
}

}  // namespace cloakroom
