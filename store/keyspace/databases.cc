#include "store/keyspace/databases.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "store/base/inject_bug.h"
#include "store/collections/hash_value.h"
#include "store/collections/stream_value.h"
#include "store/collections/value_types.h"

namespace cloakroom {
namespace {

// A larger value is overwritten in place only by a string of its size, and if nobody reads it.
// Resizing the old block might copy its contents needlessly.
constexpr size_t kCopyBytesMax = 4096;
constexpr size_t kCompactBytesAUnit = 256;  // bytes of a compact hash swept per unit of budget

Position LocateWithSeed(const void* hash_seed, std::string_view key) {
  return LocateKey(key, *static_cast<const uint64_t*>(hash_seed));
}

}  // namespace

Databases::Databases(uint32_t count, uint64_t hash_seed, CompressedValues& compressed)
    : hash_seed_(hash_seed),
      count_(count),
      databases_(kRowDatabases + count),
      table_options_{.count_slots = true,
                     .compacts = true,
                     .shares_strings = true,
                     .locate = LocateWithSeed,
                     .context = &hash_seed_,
                     .compressed = &compressed} {}

Databases::~Databases() {
  for (Database& database : databases_) database.Flush(detached_);
  detached_.FreeAll();
}

// Applying ops

void Databases::ApplyToKey(const Op& op, const KeyRef& key) {
  NamespaceCounts* const counts = CountsOf(op.db);
  if (counts == nullptr) [[likely]]
    return ApplyUncounted(op, key);
  const Table& table = *Writable(op.db).table();
  const size_t before = table.size();
  ApplyUncounted(op, key);
  if (table.size() > before) counts->Add(key);
  if (table.size() < before) counts->Remove(key);
}

void Databases::ApplyUncounted(const Op& op, const KeyRef& key) {
  switch (op.kind) {
    case OpKind::kPutString:
      return PutString(op, key, Encoding::kPlain);
    case OpKind::kPutText:
      return PutString(op, key, Encoding::kText);
    case OpKind::kAppendString:
      return AppendString(op, key);
    case OpKind::kWriteString:
      return WriteString(op, key);
    case OpKind::kSetDeadline:
      return SetDeadline(op, key);
    case OpKind::kDelete:
      return Delete(op, key);
    default:
      return EditCollection(op, key);
  }
}

/// Stores a string. This hot path does one lookup, and allocates only if the size class changes.
void Databases::PutString(const Op& op, const KeyRef& key, Encoding encoding) {
  Database& database = Writable(op.db);
  Table& table = *database.table();
  const size_t size = op.payload.size();
  Entry* entry = table.Find(key);
  if (entry != nullptr) {
    table.WillChange(key);
    if (!KeyLives(*entry, time_)) ReportExpired(database, *entry, time_);
    if (entry->type() != ValueType::kString) database.Release(key, *entry, detached_);
    table.WillReplace(key, *entry);
    if (entry->value_size() > kCopyBytesMax &&
        (entry->value_size() != size || entry->type() != ValueType::kString ||
         entry->has_readers())) {
      table.Erase(key, entry);
      entry = nullptr;
    } else {
      entry->set_type(ValueType::kString, encoding);
      if (entry->value_size() != size) entry = table.Resize(key, entry, size);
    }
  }
  if (entry == nullptr) {
    entry = table.Insert(key, ValueType::kString, encoding, size);
    InitClock(*entry);
  } else {
    UpdateClock(*entry);
  }
  if (size > 0) std::memcpy(entry->value_data(), op.payload.data(), size);
  if (entry->deadline() != op.deadline) table.SetDeadline(key, entry, op.deadline);
  ReportTouched(op.db, key.bytes);
}

void Databases::AppendString(const Op& op, const KeyRef& key) {
  Database& database = Writable(op.db);
  Table& table = *database.table();
  const size_t size = op.offset + op.payload.size();
  Entry* entry = LivePlain(database, key);
  if (entry == nullptr) {
    CHECK(op.offset == 0);
    entry = table.Insert(key, ValueType::kString, Encoding::kPlain, size);
    InitClock(*entry);
  } else {
    CHECK(entry->type() == ValueType::kString && entry->value_size() == op.offset);
    table.WillChange(key);
    if (!op.payload.empty()) entry = table.Resize(key, entry, size);
    entry->set_type(ValueType::kString, Encoding::kRaw);
  }
  if (!op.payload.empty()) std::ranges::copy(op.payload, entry->value_data() + op.offset);
  ReportTouched(op.db, key.bytes);
}

void Databases::WriteString(const Op& op, const KeyRef& key) {
  Database& database = Writable(op.db);
  Table& table = *database.table();
  const size_t end = op.offset + op.payload.size();
  size_t old_size = 0;
  Entry* entry = LivePlain(database, key);
  if (entry == nullptr) {
    entry = table.Insert(key, ValueType::kString, Encoding::kRaw, end);
    InitClock(*entry);
  } else {
    CHECK(entry->type() == ValueType::kString);
    table.WillChange(key);
    old_size = entry->value_size();
    if (end > old_size || entry->has_readers())
      entry = table.Resize(key, entry, std::max(end, old_size));
    entry->set_type(ValueType::kString, Encoding::kRaw);
  }
  if (op.offset > old_size) std::memset(entry->value_data() + old_size, 0, op.offset - old_size);
  std::copy(op.payload.begin(), op.payload.end(), entry->value_data() + op.offset);
  ReportTouched(op.db, key.bytes);
}

void Databases::SetDeadline(const Op& op, const KeyRef& key) {
  Database& database = Writable(op.db);
  Entry* const entry = Live(database, key);
  CHECK(entry != nullptr);
  database.table()->SetDeadline(key, entry, op.deadline);
  ReportTouched(op.db, key.bytes);
}

/// A command may name a key twice (DEL a a), so a missing key is not an error.
void Databases::Delete(const Op& op, const KeyRef& key) {
  Database& database = Writable(op.db);
  Entry* const entry = Live(database, key);
  if (entry == nullptr) return;
  database.Erase(key, entry, detached_);
  ReportTouched(op.db, key.bytes);
}

void Databases::EditCollection(const Op& op, const KeyRef& key) {
  using Effect = CollectionOp::Effect;
  const std::optional<CollectionOp> known = CollectionOpOf(op.kind);
  CHECK(known.has_value());
  Database& database = Writable(op.db);
  Table& table = *database.table();
  Entry* entry = Live(database, key);
  const bool is_new = entry == nullptr;
  if (is_new && known->effect != Effect::kPut) return;
  const bool was_compressed = !is_new && entry->compressed();
  const uint8_t dictionary = was_compressed ? entry->trailer().dictionary : 0;
  if (was_compressed) entry = table.Expand(key, entry, 0);
  if (!is_new) table.WillChange(key);

  CollectionEdit edit(EditContext(time_), known->type, table, key, entry);
  const bool any_left = database.Apply(op, key, edit);
  ReportExpiredFields(database, key.bytes, edit.expired(), false);
  if (edit.discarded() != nullptr) detached_.Add(std::move(edit.discarded()));
  if (!any_left)
    database.Erase(key, edit.entry(), detached_);
  else if (is_new)
    InitClock(*edit.entry());
  else if (known->effect == Effect::kPut)
    UpdateClock(*edit.entry());
  // Recompress the value, because deletions are allowed even at the memory limit.
  else if (known->effect == Effect::kRemove && was_compressed)
    table.Compress(key, edit.entry(), 0, dictionary);
  // As in Redis, the work of consumers aborts no transaction and invalidates no cache.
  if (is_new || !IsGroupOp(op.kind)) ReportTouched(op.db, key.bytes);
}

Entry* Databases::MakeTarget(const Op& op, const KeyRef& key, const KeyRef& key2) {
  Database& from = Writable(op.db);
  Database& to = Writable(op.db2);
  const Entry* source = Live(from, key);
  CHECK(source != nullptr);
  if (op.db == op.db2 && key.bytes == key2.bytes) return nullptr;
  if (Entry* const old = Live(to, key2)) to.Erase(key2, old, detached_);
  // Look the source up again, because changing a table may move its entries.
  source = from.table()->Find(key);
  if (source->is_shared()) return to.table()->InsertSharing(key2, *source);
  return to.table()->Insert(key2, source->type(), source->encoding(), source->value_size());
}

void Databases::Rename(const Op& op, const KeyRef& key, const KeyRef& key2) {
  Entry* const made = MakeTarget(op, key, key2);
  if (made == nullptr) return;
  Database& from = At(op.db);
  Database& to = At(op.db2);
  const Entry* const source = from.table()->Find(key);
  if (!source->is_shared()) to.table()->CopyValue(*source, *made);
  made->set_clock(source->clock());
  to.Adopt(key2, *made);
  from.Disown(key, *source);
  if (source->deadline() != kNoDeadline) to.table()->SetDeadline(key2, made, source->deadline());
  from.table()->Erase(key, from.table()->Find(key));
  ReportTouched(op.db, key.bytes);
  ReportTouched(op.db2, key2.bytes);
}

void Databases::Copy(const Op& op, const KeyRef& key, const KeyRef& key2) {
  Entry* const made = MakeTarget(op, key, key2);
  if (made == nullptr) return;
  Database& to = At(op.db2);
  const Entry* const source = At(op.db).table()->Find(key);
  if (source->encoding() == Encoding::kTable) {
    // Free detached values now, or a transaction that overwrites a key repeatedly would keep every
    // copy in memory.
    detached_.Drain(2 * CollectionOf(*source)->size());
    GiveCollection(*made, CollectionOf(*source)->Copy());
  } else if (!source->is_shared()) {
    to.table()->CopyValue(*source, *made);
  }
  to.Adopt(key2, *made);
  InitClock(*made);
  if (source->deadline() != kNoDeadline) to.table()->SetDeadline(key2, made, source->deadline());
  ReportTouched(op.db2, key2.bytes);
}

void Databases::FlushDb(uint32_t db) {
  if (settings_.observer != nullptr) settings_.observer->DatabaseFlushed(db);
  if (At(db).table() == nullptr) return;
  At(db).Flush(detached_);
  if (NamespaceCounts* const counts = CountsOf(db)) counts->Clear();
  used_.erase(std::find(used_.begin(), used_.end(), db));
}

void Databases::SwapDb(uint32_t db, uint32_t db2) {
  if (db == db2) return;
  if (settings_.observer != nullptr) settings_.observer->DatabasesSwapped(db, db2);
  std::swap(At(db), At(db2));
  for (uint32_t& number : used_) number = number == db ? db2 : number == db2 ? db : number;
}

void Databases::Load(uint32_t db, const KeyRef& key, TimeMs deadline,
                     FunctionRef<Entry*(Table&, const CollectionEdit::Context&)> make) {
  Database& database = Writable(db);
  Entry* const entry = make(*database.table(), EditContext(time_));
  InitClock(*entry);
  database.Adopt(key, *entry);
  if (NamespaceCounts* const counts = CountsOf(db)) counts->Add(key);
  if (deadline != kNoDeadline) database.table()->SetDeadline(key, entry, deadline);
}

// Helpers shared by several ops

Database& Databases::Writable(uint32_t db) {
  Database& database = At(db);
  if (database.table() == nullptr) [[unlikely]] {
    database.Open(table_options_);
    used_.push_back(db);
  }
  return database;
}

Entry* Databases::Live(Database& database, const KeyRef& key) {
  Entry* const entry = database.table()->Find(key);
  if (entry == nullptr || KeyLives(*entry, time_) || InjectBug(Bug::kIgnoresDeadline)) return entry;
  ReportExpired(database, *entry, time_);
  database.Erase(key, entry, detached_);
  return nullptr;
}

Entry* Databases::LivePlain(Database& database, const KeyRef& key) {
  Entry* const entry = Live(database, key);
  return entry != nullptr && entry->compressed() ? database.table()->Expand(key, entry, 0) : entry;
}

CollectionEdit::Context Databases::EditContext(TimeMs now) {
  return {.limits = settings_.limits, .seed = hash_seed_, .scratch = scratch_, .now = now};
}

void Databases::ReportExpired(const Database& database, const Entry& entry, TimeMs now) {
  if (&database == &At(kBlocksDb)) return;
  if (entry.LiveAt(now))
    return ReportExpiredFields(database, entry.key(), HashSize(entry, kBeforeAllDeadlines), true);
  ++expired_keys_;
  if (settings_.change_observer != nullptr)
    settings_.change_observer->KeyExpired(NumberOf(database), entry.key());
  if (settings_.event_observer != nullptr)
    settings_.event_observer->KeyExpired(NumberOf(database), entry.key());
}

void Databases::ReportExpiredFields(const Database& database, std::string_view key, size_t count,
                                    bool key_ends) {
  if (count == 0) return;
  expired_fields_ += count;
  if (settings_.event_observer != nullptr)
    settings_.event_observer->FieldsExpired(NumberOf(database), key, key_ends);
}

// Freeing expired keys and fields

size_t Databases::FireDue(TimeMs now, size_t budget, bool& done) {
  for (size_t i = 0; i < used_.size() && budget > 0; ++i) {
    Database& database = At(used_[(sweep_first_ + i) % used_.size()]);
    const size_t slice = std::min(budget, kSlice);
    size_t work = FireKeys(database, now, slice, done);
    if (database.field_timers() != nullptr) work += FireFields(database, now, slice, done);
    budget -= std::min(budget, work);
  }
  ++sweep_first_;
  return budget;
}

size_t Databases::FireKeys(Database& database, TimeMs now, size_t slice, bool& done) {
  size_t fired = 0;
  const bool all = database.table()->FireDue(now, slice, [&](const KeyRef& key, Entry* entry) {
    ++fired;
    if (&database == &At(kBlocksDb)) blocks_.Remove(key);
    ReportExpired(database, *entry, now);
    database.Erase(key, entry, detached_);
  });
  done = done && all;
  return all ? std::min(slice, fired + 1) : slice;
}

// A timer is removed when it fires, and rescheduled for the remaining fields. A hash with many
// expired fields is therefore due again immediately, and the next slice continues with it.
size_t Databases::FireFields(Database& database, TimeMs now, size_t slice, bool& done) {
  std::vector<std::string> due;
  const bool all = database.FireFieldTimers(now, (slice + 1) / 2, due);
  size_t work = 0;
  for (const std::string& name : due)
    work += FreeDeadFields(database, Ref(name), now, std::max<size_t>(slice / due.size(), 1));
  const TimeMs next = database.field_timers()->NextDue();
  done = done && all && (due.empty() || next == kNoDeadline || next > now);
  return all ? work : std::max(work, slice);
}

size_t Databases::FreeDeadFields(Database& database, const KeyRef& key, TimeMs now, size_t budget) {
  Table& table = *database.table();
  Entry* const entry = table.Find(key);
  CHECK(entry != nullptr && entry->type() == ValueType::kHash);
  if (!KeyLives(*entry, now)) {
    ReportExpired(database, *entry, now);
    database.Erase(key, entry, detached_);
    return 2;
  }
  if (!InjectBug(Bug::kMissesExpiringFields)) table.WillChange(key);
  CollectionEdit edit(EditContext(now), ValueType::kHash, table, key, entry);
  database.FreeDeadFields(key, edit, budget);
  ReportExpiredFields(database, key.bytes, edit.expired(), false);
  return 2 + edit.expired() + edit.entry()->value_size() / kCompactBytesAUnit;
}

size_t Databases::Compact(size_t budget, bool& done) {
  done = false;
  while (!done && budget > 0) {
    done = true;
    for (size_t i = 0; i < used_.size() && budget > 0; ++i) {
      const size_t slice = std::min(budget, kSlice);
      const bool compact = At(used_[(sweep_first_ + i) % used_.size()]).Compact(slice);
      budget -= compact ? 1 : slice;
      done = done && compact;
    }
  }
  return budget;
}

void Databases::MarkStablePages() {
  for (const uint32_t db : used_) At(db).MarkStablePages();
}

}  // namespace cloakroom
