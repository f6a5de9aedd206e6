#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "store/keyspace/keyspace.h"
#include "store/op/op_databases.h"
#include "store/op/write_batch.h"

namespace cloakroom {

/// What the key of a row names. README.md says what `rest` is in each database.
struct RowName {
  std::string_view ns;
  std::string_view user;
  std::string_view rest{};

  /// The parts of a key that RowKey::Of has made. They point into `key`.
  [[nodiscard]] static RowName Of(std::string_view key);
};

/// The key of an entry in a database of rows. It begins with a hash tag that leads to its slot.
struct RowKey {
  uint32_t db = 0;
  std::string bytes{};

  /// The key of `name`, in the slot of its user.
  [[nodiscard]] static RowKey Of(uint32_t db, const RowName& name);
  /// The key that has `tail` behind the tag of `key_slot`.
  [[nodiscard]] static RowKey In(uint32_t db, uint32_t key_slot, std::string_view tail = {});

  /// The key slot or friend slot whose owner has the entry.
  [[nodiscard]] uint32_t slot() const { return SlotIn(db, SlotOf(bytes)); }
  [[nodiscard]] RowName name() const { return RowName::Of(bytes); }

  /// The entry, which may be compressed, or nullptr.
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
