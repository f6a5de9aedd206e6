#include "store/keyspace/keyspace_load.h"

#include <cstring>
#include <utility>

#include "store/base/check.h"
#include "store/collections/hash_type.h"
#include "store/collections/hash_value.h"
#include "store/collections/timed_walk.h"
#include "store/collections/value_types.h"
#include "store/keyspace/databases.h"
#include "store/keyspace/idle_compressor.h"

namespace cloakroom {
namespace {

bool IsText(Encoding encoding) {
  return encoding == Encoding::kPlain || encoding == Encoding::kRaw || encoding == Encoding::kText;
}

/// Whether a value that is stored in its entry is well-formed for its type and encoding.
bool IsWellFormed(ValueType type, Encoding encoding, std::string_view value) {
  if (type == ValueType::kString) return IsText(encoding);
  const CollectionType* const collection = FindCollectionType(type);
  return collection != nullptr && collection->IsWellFormed(encoding, value);
}

}  // namespace

KeyspaceLoader::KeyspaceLoader(Keyspace& keys, TimeMs time)
    : keys_(keys), time_(time), sessions_(keys.sessions(), time) {
  CHECK(keys.stored().used().empty());
  keys.stored().AdvanceTo(time);
  keys.compressor().RecordChanges(1);
}

Result<void> KeyspaceLoader::CheckNew(uint64_t db, std::string_view key, TimeMs deadline) const {
  if (!HasDatabase(db, keys_.databases()))
    return Fail(Code::kUnavailable, "it has a database {}, but there are only {}", db,
                keys_.databases());
  if (deadline != kNoDeadline && (deadline <= time_ || deadline > kDeadlineMax))
    return Fail(Code::kDamaged, "a key has the invalid expiry time {}", deadline);
  if (keys_.FindStored(static_cast<uint32_t>(db), keys_.Ref(key)) != nullptr)
    return Fail(Code::kDamaged, "a key appears twice");
  return {};
}

void KeyspaceLoader::Insert(const Stored& stored) {
  const KeyRef key = keys_.Ref(stored.key);
  const auto make = [&](Table& table, const CollectionEdit::Context& context) {
    if (IsTimedHash(stored.type, stored.encoding)) {
      CollectionEdit edit(context, stored.type, table, key, nullptr);
      HashLoadTimed(edit, stored.value, stored.encoding == Encoding::kTimedWide);
      return edit.entry();
    }
    Entry* const entry = table.Insert(key, stored.type, stored.encoding, stored.value.size());
    std::memcpy(entry->value_data(), stored.value.data(), stored.value.size());
    return entry;
  };
  keys_.stored().Load(static_cast<uint32_t>(stored.db), key, stored.deadline, make);
}

Result<void> KeyspaceLoader::Add(const Stored& entry) {
  TRY_VOID(CheckNew(entry.db, entry.key, entry.deadline));
  if (!IsWellFormed(entry.type, entry.encoding, entry.value))
    return Fail(Code::kDamaged, "the value of a key is malformed");
  Insert(entry);
  return {};
}

Result<void> KeyspaceLoader::Begin(const LargeEntry& entry) {
  TRY_VOID(CheckNew(entry.db, entry.key, entry.deadline));
  const bool is_string = entry.type == ValueType::kString && IsText(entry.encoding);
  const CollectionType* const type = FindCollectionType(entry.type);
  const bool is_collection = type != nullptr && entry.encoding == Encoding::kTable;
  const bool is_timed = IsTimedHash(entry.type, entry.encoding);
  if ((!is_string && !is_collection && !is_timed) || entry.size == 0 || entry.size > UINT32_MAX)
    return Fail(Code::kDamaged, "a large value of {} is invalid", entry.size);
  Large large;
  large.db = entry.db;
  large.key = entry.key;
  large.type = entry.type;
  large.encoding = entry.encoding;
  large.deadline = entry.deadline;
  large.size = entry.size;
  if (is_collection) large.collection = type->NewCollection(keys_.hash_seed());
  large_.emplace(begun_++, std::move(large));
  return {};
}

Result<KeyspaceLoader::Large*> KeyspaceLoader::Find(uint64_t number) {
  const auto it = large_.find(number);
  if (it == large_.end()) return Fail(Code::kDamaged, "no large value {} is in progress", number);
  return &it->second;
}

Result<void> KeyspaceLoader::AddBytes(uint64_t number, std::string_view bytes) {
  TRY(Large* const large, Find(number));
  if (large->type != ValueType::kString || bytes.size() > large->size - large->bytes.size())
    return Fail(Code::kDamaged, "a part does not fit into the value {}", number);
  large->bytes += bytes;
  return large->bytes.size() == large->size ? End(number) : Result<void>();
}

Result<void> KeyspaceLoader::AddElements(uint64_t number, ElementRun elements, bool has_values) {
  TRY(Large* const large, Find(number));
  const auto misfit = [number] {
    return Fail(Code::kDamaged, "an element does not fit into the value {}", number);
  };
  if (large->type == ValueType::kString || TypeOf(large->type).has_values() != has_values ||
      elements.size() > large->size - large->elements)
    return misfit();
  for (const Element& each : elements) {
    if (each.deadline != kNoDeadline && large->type != ValueType::kHash) return misfit();
    if (!each.LiveAt(time_) || each.deadline > kDeadlineMax)
      return Fail(Code::kDamaged, "a field has the invalid expiry time {}", each.deadline);
  }
  large->elements += elements.size();
  if (Collection* const collection = large->collection.get()) {
    if (!collection->Load(elements))
      return Fail(Code::kDamaged, "an element of the value {} appears twice", number);
  } else {
    for (const Element& each : elements) AppendTimed(large->bytes, each);
  }
  return large->elements == large->size ? End(number) : Result<void>();
}

Result<void> KeyspaceLoader::End(uint64_t number) {
  const auto it = large_.find(number);
  Large& large = it->second;
  // The key may have been created since Begin was called.
  TRY_VOID(CheckNew(large.db, large.key, large.deadline));
  Stored stored{large.db, large.key, large.type, large.encoding, large.deadline, large.bytes};
  // The entry takes ownership of the collection.
  const Collection* const collection = large.collection.release();
  if (collection != nullptr)
    stored.value = {reinterpret_cast<const char*>(&collection), sizeof(void*)};
  Insert(stored);
  large_.erase(it);
  return {};
}

void KeyspaceLoader::SetOrigin(std::string_view origin) { keys_.LoadOrigin(origin); }

Result<void> KeyspaceLoader::Finish() const {
  if (large_.empty()) return {};
  return Fail(Code::kDamaged, "{} large values lack some of their parts", large_.size());
}

}  // namespace cloakroom
