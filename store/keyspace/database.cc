#include "store/keyspace/database.h"

#include <utility>

#include "store/collections/hash_type.h"
#include "store/collections/hash_value.h"
#include "store/collections/value_types.h"

namespace cloakroom {

void Database::Open(const Table::Options& options) {
  options_ = &options;
  table_ = std::make_unique<Table>(options);
}

void Database::Flush(DetachedTables& detached) {
  detached.Add(std::move(table_), std::exchange(inside_, {}));
  detached.Add(std::move(field_timers_), {});
}

// Access to collections

void Database::Count(const Entry* entry) {
  if (entry != nullptr && entry->encoding() == Encoding::kTable)
    inside_ += CollectionOf(*entry)->memory();
}

void Database::Uncount(const Entry* entry) {
  if (entry != nullptr && entry->encoding() == Encoding::kTable)
    inside_ -= CollectionOf(*entry)->memory();
}

void Database::Adopt(const KeyRef& key, const Entry& entry) {
  Count(&entry);
  UpdateFieldTimer(key, entry);
}

void Database::Disown(const KeyRef& key, const Entry& entry) {
  Uncount(&entry);
  if (entry.type() == ValueType::kHash) DropFieldTimer(key);
}

void Database::Release(const KeyRef& key, const Entry& entry, DetachedTables& detached) {
  Disown(key, entry);
  if (entry.encoding() == Encoding::kTable) detached.Add(TakeCollection(entry));
}

void Database::Erase(const KeyRef& key, Entry* entry, DetachedTables& detached) {
  table_->WillChange(key);
  Release(key, *entry, detached);
  table_->Erase(key, entry);
}

bool Database::Apply(const Op& op, const KeyRef& key, CollectionEdit& edit) {
  Uncount(edit.entry());
  const bool any_left = TypeOf(edit.type()).Apply(op, edit);
  Count(edit.entry());
  if (any_left && (field_timers_ != nullptr || op.kind == OpKind::kHashDeadlines))
    UpdateFieldTimer(key, *edit.entry());
  return any_left;
}

// Hash field expiry

void Database::FreeDeadFields(const KeyRef& key, CollectionEdit& edit, size_t budget) {
  Uncount(edit.entry());
  HashFreeDead(edit, budget);
  Adopt(key, *edit.entry());
}

void Database::UpdateFieldTimer(const KeyRef& key, const Entry& entry) {
  if (entry.type() != ValueType::kHash) return;
  const TimeMs due = HashNextDeadline(entry, kBeforeAllDeadlines);
  if (due == kNoDeadline) return DropFieldTimer(key);
  if (field_timers_ == nullptr) {
    Table::Options options = *options_;
    options.count_slots = false;
    field_timers_ = std::make_unique<Table>(options);
  }
  Entry* timer = field_timers_->Find(key);
  if (timer == nullptr) timer = field_timers_->Insert(key, ValueType::kString, Encoding::kPlain, 0);
  field_timers_->SetDeadline(key, timer, due);
}

void Database::DropFieldTimer(const KeyRef& key) {
  if (field_timers_ == nullptr) return;
  if (Entry* const timer = field_timers_->Find(key)) field_timers_->Erase(key, timer);
}

bool Database::FireFieldTimers(TimeMs now, size_t budget, std::vector<std::string>& due) {
  return field_timers_->FireDue(now, budget, [&](const KeyRef& key, Entry* timer) {
    due.emplace_back(key.bytes);
    field_timers_->Erase(key, timer);
  });
}

// Background maintenance and memory accounting

bool Database::Compact(size_t budget) {
  return table_->Compact(budget) && (field_timers_ == nullptr || field_timers_->Compact(budget));
}

void Database::MarkStablePages() {
  table_->MarkStablePages();
  if (field_timers_ != nullptr) field_timers_->MarkStablePages();
}

TimeMs Database::NextDue() const {
  const TimeMs keys = table_->NextDue();
  return field_timers_ == nullptr ? keys : Earlier(keys, field_timers_->NextDue());
}

Table::Memory Database::memory() const {
  Table::Memory sum = table_->memory();
  sum += inside_;
  if (field_timers_ != nullptr) sum += field_timers_->memory();
  return sum;
}

void Database::AddUse(MemoryUse& use) const {
  const Table::Memory table = table_->memory();
  use.used += table.InUse() + inside_.InUse();
  if (field_timers_ != nullptr) use.used += field_timers_->memory().InUse();
  use.freeing += table.freeing_bytes;
}

size_t Database::CountBlockBytes() const {
  size_t bytes = table_->CountBlockBytes();
  if (field_timers_ != nullptr) bytes += field_timers_->CountBlockBytes();
  uint64_t cursor = 0;
  do {
    cursor = table_->Scan(cursor, [&bytes](Entry& entry) {
      if (entry.encoding() == Encoding::kTable) bytes += CollectionOf(entry)->CountBlockBytes();
    });
  } while (cursor != 0);
  return bytes;
}

}  // namespace cloakroom
