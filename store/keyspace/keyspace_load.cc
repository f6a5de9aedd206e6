#include "store/keyspace/keyspace_load.h"

#include <cstring>
#include <utility>
#include <vector>

#include "store/base/check.h"
#include "store/keyspace/intset.h"
#include "store/keyspace/keyspace_impl.h"
#include "store/keyspace/packed.h"
#include "store/keyspace/timed_pack.h"

namespace cloakroom {
namespace {

bool IsText(Encoding encoding) {
  return encoding == Encoding::kPlain || encoding == Encoding::kRaw || encoding == Encoding::kText;
}

/// Whether a value that is stored in its entry is well-formed for its type and encoding.
bool IsWellFormed(ValueType type, Encoding encoding, std::string_view value) {
  switch (type) {
    case ValueType::kString:
      return IsText(encoding);
    case ValueType::kHash:
      return (encoding == Encoding::kPlain || encoding == Encoding::kWide) &&
             IsWellFormedPacked(value, 2);
    case ValueType::kSet:
      return encoding == Encoding::kIntset
                 ? IsWellFormedIntset(value)
                 : encoding == Encoding::kPlain && IsWellFormedPacked(value, 1);
    default:
      return false;
  }
}

}  // namespace

KeyspaceLoader::KeyspaceLoader(Keyspace& keys, TimeMs time)
    : keys_(keys), time_(time), sessions_(keys.sessions(), time) {
  CHECK(keys.impl_->used.empty() && time >= keys.impl_->time_ms);
  keys.impl_->time_ms = time;
  ++keys.impl_->changes;
}

Result<void> KeyspaceLoader::CheckNew(uint64_t db, std::string_view key, TimeMs deadline) const {
  const Keyspace::Impl& keys = *keys_.impl_;
  if (db >= keys.databases.size())
    return Fail(Code::kUnavailable, "it has a database {}, but there are only {}", db,
                keys.databases.size());
  if (deadline != kNoDeadline && (deadline <= time_ || deadline > kDeadlineMax))
    return Fail(Code::kDamaged, "a key has the deadline {}", deadline);
  const Table* const table = keys.databases[db].table.get();
  if (table != nullptr && table->Find({key, keys.Locate(key)}) != nullptr)
    return Fail(Code::kDamaged, "a key comes twice");
  return {};
}

Entry* KeyspaceLoader::Insert(uint32_t db, const Stored& stored) {
  Keyspace::Impl& keys = *keys_.impl_;
  Table& table = *keys.Writable(db).table;
  const KeyRef key{stored.key, keys.Locate(stored.key)};
  Entry* const entry = table.Insert(key, stored.type, stored.encoding, stored.value.size());
  std::memcpy(entry->value_data(), stored.value.data(), stored.value.size());
  keys.InitClock(*entry);
  if (stored.deadline != kNoDeadline) table.SetDeadline(key, entry, stored.deadline);
  return entry;
}

Result<void> KeyspaceLoader::Add(const Stored& entry) {
  TRY_VOID(CheckNew(entry.db, entry.key, entry.deadline));
  if (!IsWellFormed(entry.type, entry.encoding, entry.value))
    return Fail(Code::kDamaged, "the value of a key is not well formed");
  Insert(static_cast<uint32_t>(entry.db), entry);
  return {};
}

Result<void> KeyspaceLoader::Begin(const LargeEntry& entry) {
  TRY_VOID(CheckNew(entry.db, entry.key, entry.deadline));
  const bool is_string = entry.type == ValueType::kString && IsText(entry.encoding);
  const bool is_collection = (entry.type == ValueType::kHash || entry.type == ValueType::kSet) &&
                             entry.encoding == Encoding::kTable;
  const bool is_timed = entry.type == ValueType::kHash && IsTimed(entry.encoding);
  if ((!is_string && !is_collection && !is_timed) || entry.size == 0 || entry.size > UINT32_MAX)
    return Fail(Code::kDamaged, "a large value of {} makes no sense", entry.size);
  Large large;
  large.db = entry.db;
  large.key = entry.key;
  large.type = entry.type;
  large.encoding = entry.encoding;
  large.deadline = entry.deadline;
  large.size = entry.size;
  if (is_collection) large.collection = std::make_unique<Collection>(keys_.impl_->hash_seed);
  large_.emplace(begun_++, std::move(large));
  return {};
}

Result<KeyspaceLoader::Large*> KeyspaceLoader::Find(uint64_t number) {
  const auto it = large_.find(number);
  if (it == large_.end()) return Fail(Code::kDamaged, "no large value {} is under way", number);
  return &it->second;
}

Result<void> KeyspaceLoader::AddBytes(uint64_t number, std::string_view bytes) {
  TRY(Large* const large, Find(number));
  if (large->type != ValueType::kString || bytes.size() > large->size - large->bytes.size())
    return Fail(Code::kDamaged, "a part does not fit into the value {}", number);
  large->bytes += bytes;
  return large->bytes.size() == large->size ? End(number) : Result<void>();
}

Result<void> KeyspaceLoader::AddElement(uint64_t number, ValueType type,
                                        const FieldValue& element) {
  TRY(Large* const large, Find(number));
  if (large->type != type)
    return Fail(Code::kDamaged, "an element does not fit into the value {}", number);
  if (!element.LiveAt(time_) || element.deadline > kDeadlineMax)
    return Fail(Code::kDamaged, "a field has the deadline {}", element.deadline);
  ++large->elements;
  if (Collection* const collection = large->collection.get()) {
    collection->Put(element.field, element.value, element.deadline);
    if (collection->table.size() != large->elements)
      return Fail(Code::kDamaged, "an element of the value {} comes twice", number);
  } else {
    AppendTimed(large->bytes, element);
  }
  return large->elements == large->size ? End(number) : Result<void>();
}

void KeyspaceLoader::InsertTimed(const Large& large) {
  Keyspace::Impl& keys = *keys_.impl_;
  Keyspace::Impl::Database& database = keys.Writable(large.db);
  std::vector<FieldValue> fields;
  TimedWalk walk(large.bytes);
  for (FieldValue field; walk.Next(field);) fields.push_back(field);
  const KeyRef key = keys_.Ref(large.key);
  const CollectionEdit::Context context = keys.EditContext(database, time_);
  CollectionEdit edit(context, *database.table, key, nullptr);
  edit.HashLoad(fields, large.encoding == Encoding::kTimedWide);
  keys.InitClock(*edit.entry());
  database.table->SetDeadline(key, edit.entry(), large.deadline);
  keys.UpdateFieldTimer(database, key, *edit.entry());
}

Result<void> KeyspaceLoader::End(uint64_t number) {
  const auto it = large_.find(number);
  Large& large = it->second;
  TRY_VOID(CheckNew(large.db, large.key, large.deadline));  // the key may be taken since Begin
  Stored stored{large.db, large.key, large.type, large.encoding, large.deadline, large.bytes};
  if (IsTimed(large.encoding)) {
    InsertTimed(large);
  } else if (const Collection* const collection = large.collection.release()) {
    stored.value = {reinterpret_cast<const char*>(&collection), sizeof(void*)};
    const Entry* const entry = Insert(large.db, stored);
    Keyspace::Impl::Database& database = keys_.impl_->databases[large.db];
    database.inside += collection->memory();
    keys_.impl_->UpdateFieldTimer(database, keys_.Ref(large.key), *entry);
  } else {
    Insert(large.db, stored);
  }
  large_.erase(it);
  return {};
}

void KeyspaceLoader::SetOrigin(std::string_view origin) { keys_.impl_->origin = origin; }

Result<void> KeyspaceLoader::Finish() const {
  if (large_.empty()) return {};
  return Fail(Code::kDamaged, "{} large values lack some of their parts", large_.size());
}

}  // namespace cloakroom
