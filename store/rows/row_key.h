#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/keyspace/keyspace.h"
#include "store/op/op_databases.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// The parts of a row's key. README.md describes `rest` for each database.
struct RowName {
  std::string_view ns;
  std::string_view user;
  std::string_view rest{};

  /// Parses a key that RowKey::Of built. The views point into `key`.
  [[nodiscard]] static RowName Of(std::string_view key);
};

/// The key of an entry in a row database. It begins with a hash tag that selects its slot.
struct RowKey {
  uint32_t db = 0;
  std::string bytes{};

  /// The key of `name`, in the slot of its user.
  [[nodiscard]] static RowKey Of(uint32_t db, const RowName& name);
  /// The tag of `key_slot` followed by `tail`.
  [[nodiscard]] static RowKey In(uint32_t db, uint32_t key_slot, std::string_view tail = {});

  /// The key slot or friend slot that determines which shard owns the entry.
  [[nodiscard]] uint32_t slot() const { return SlotIn(db, SlotOf(bytes)); }
  [[nodiscard]] RowName name() const { return RowName::Of(bytes); }

  /// The entry (possibly compressed), or nullptr.
  [[nodiscard]] const Entry* Find(const Keyspace& keys) const {
    return keys.FindStored(db, keys.Ref(bytes));
  }
  void Put(const Keyspace& keys, std::string_view value, WriteBatch& batch) const {
    batch.PutString(db, keys.Ref(bytes), value, kNoDeadline);
  }
  void Delete(const Keyspace& keys, WriteBatch& batch) const { batch.Delete(db, keys.Ref(bytes)); }

  friend bool operator==(const RowKey&, const RowKey&) = default;
};

}  // namespace cloakroom
