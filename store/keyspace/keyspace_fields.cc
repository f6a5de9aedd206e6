// The deadlines of hash fields: their op, the timers that tell when a hash has dead fields, and how
// those are freed.

#include <algorithm>
#include <string>
#include <vector>

#include "store/base/inject_bug.h"
#include "store/keyspace/keyspace_impl.h"

namespace cloakroom {
namespace {

constexpr size_t kPackedBytesAUnit = 256;  // of a packed hash, for one unit of a sweep's budget

}  // namespace

void Keyspace::Impl::SetFieldDeadlines(const Op& op, const KeyRef& key) {
  Database& database = Writable(op.db);
  Entry* const entry = LivePlain(database, key);
  if (entry == nullptr) return;
  database.table->WillChange(key);
  const CollectionEdit::Context context = EditContext(database, time_ms);
  CollectionEdit edit(context, *database.table, key, entry);
  edit.HashSetDeadlines(ElementReader(op.payload));
  ReportExpiredFields(database, key.bytes, edit.expired(), false);
  UpdateFieldTimer(database, key, *edit.entry());
  ReportTouched(op.db, key.bytes);
}

void Keyspace::Impl::UpdateFieldTimer(Database& database, const KeyRef& key, const Entry& entry) {
  if (entry.type() != ValueType::kHash) return;
  const TimeMs due = HashNextDeadline(entry, kBeforeAllDeadlines);
  if (due == kNoDeadline) return DropFieldTimer(database, key);
  if (database.field_timers == nullptr) database.field_timers = NewTable(false);
  Table& timers = *database.field_timers;
  Entry* timer = timers.Find(key);
  if (timer == nullptr) timer = timers.Insert(key, ValueType::kString, Encoding::kPlain, 0);
  timers.SetDeadline(key, timer, due);
}

void Keyspace::Impl::DropFieldTimer(Database& database, const KeyRef& key) {
  if (database.field_timers == nullptr) return;
  if (Entry* const timer = database.field_timers->Find(key))
    database.field_timers->Erase(key, timer);
}

void Keyspace::Impl::ReportExpiredFields(const Database& database, std::string_view key,
                                         size_t count, bool key_ends) {
  if (count == 0) return;
  counters.expired_fields += count;
  if (event_observer != nullptr) event_observer->FieldsExpired(NumberOf(database), key, key_ends);
}

// A timer is erased when it fires, and made again for the fields that are left. So a hash with very
// many dead fields is due again at once, and is continued by the next slice.
size_t Keyspace::Impl::FireFieldTimers(Database& database, TimeMs now, size_t slice, bool& done) {
  Table& timers = *database.field_timers;
  std::vector<std::string> due;
  const bool all = timers.FireDue(now, (slice + 1) / 2, [&](const KeyRef& key, Entry* timer) {
    due.emplace_back(key.bytes);
    timers.Erase(key, timer);
  });
  size_t work = 0;
  for (const std::string& name : due) {
    const KeyRef key{name, Locate(name)};
    work += FreeDeadFields(database, key, now, std::max<size_t>(slice / due.size(), 1));
  }
  const TimeMs next = timers.NextDue();
  done = done && all && (due.empty() || next == kNoDeadline || next > now);
  return all ? work : std::max(work, slice);
}

size_t Keyspace::Impl::FreeDeadFields(Database& database, const KeyRef& key, TimeMs now,
                                      size_t budget) {
  Entry* const entry = database.table->Find(key);
  CHECK(entry != nullptr && entry->type() == ValueType::kHash);
  if (!KeyLives(*entry, now)) {
    ReportExpired(database, *entry, now);
    Erase(database, key, entry);
    return 2;
  }
  if (!InjectBug(Bug::kMissesExpiringFields)) database.table->WillChange(key);
  const CollectionEdit::Context context = EditContext(database, now);
  CollectionEdit edit(context, *database.table, key, entry);
  edit.HashFreeDead(budget);
  ReportExpiredFields(database, key.bytes, edit.expired(), false);
  UpdateFieldTimer(database, key, *edit.entry());
  return 2 + edit.expired() + edit.entry()->value_size() / kPackedBytesAUnit;
}

size_t Keyspace::SizeWithFieldDeadlines(uint32_t db) const {
  CHECK(db < databases());
  const Table* const timers = impl_->databases[db].field_timers.get();
  return timers == nullptr ? 0 : timers->size();
}

bool Keyspace::AnyFieldHasDeadline(TimeMs now) const {
  bool found = false;
  for (const uint32_t db : impl_->used) {
    const Table* const timers = impl_->databases[db].field_timers.get();
    if (timers == nullptr) continue;
    uint64_t cursor = 0;
    do {
      cursor = timers->Scan(cursor, [&](Entry& timer) {
        const Entry* const hash = Find(db, Ref(timer.key()), now);
        if (hash != nullptr && HasFieldDeadlines(*hash, now)) found = true;
      });
    } while (cursor != 0 && !found);
  }
  return found;
}

}  // namespace cloakroom
