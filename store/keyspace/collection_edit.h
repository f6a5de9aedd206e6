#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/keyspace/collection.h"
#include "store/keyspace/hash_value.h"
#include "store/keyspace/keyspace.h"
#include "store/op/op_reader.h"
#include "store/table/entry.h"
#include "store/table/table.h"

namespace cloakroom {

/// One change of a hash or set. Only the keyspace itself makes any. To read a hash or set, see
/// hash_value.h and set_value.h.
///
/// A small collection grows in `scratch` and is written back once, so a command resizes its block
/// at most once. When it outgrows the limits, it becomes a Collection, and never turns back.
class CollectionEdit {
 public:
  struct Context {
    const PackedLimits& limits;
    uint64_t seed;          // the hash seed of collections that become tables
    Table::Memory& inside;  // memory of all collections of the database; each change updates it
    std::string& scratch;   // a buffer, whose contents are lost
    TimeMs now;             // fields that are dead by then count as absent
  };
  /// `entry` is that of `key` in `table`, or nullptr if there is none.
  CollectionEdit(const Context& context, Table& table, const KeyRef& key, Entry* entry)
      : context_(context), table_(table), key_(key), entry_(entry) {}

  /// Sets fields of the hash, which is created if absent. `elements`: field, value, field, ...
  void HashSet(ElementReader elements);
  /// Sets deadlines of fields, and ignores absent ones. `elements`: field, deadline, field, ...
  void HashSetDeadlines(ElementReader elements);
  /// Frees dead fields: up to `budget` of a table, all of a packed hash.
  ///   precondition  a field lives
  void HashFreeDead(size_t budget);
  /// Creates a packed hash of `fields`, whatever the limits are. See Encoding::kWide for `wide`.
  void HashLoad(std::span<const FieldValue> fields, bool wide);
  /// Adds members to the set, which is created if absent.
  void SetAdd(ElementReader elements);
  /// Remove fields or members, and ignore absent ones. They return whether any is left. If none is,
  /// the caller erases entry().
  [[nodiscard]] bool HashDelete(ElementReader elements);
  [[nodiscard]] bool SetRemove(ElementReader elements);

  [[nodiscard]] Entry* entry() const { return entry_; }
  /// How many dead fields the change has freed.
  [[nodiscard]] size_t expired() const { return expired_; }

 private:
  // No sweep compacts the insides of collections. So each removal compacts a little.
  static constexpr size_t kCompactPerRemoval = 2;

  [[nodiscard]] std::vector<FieldValue> LiveFields();
  void WriteFields(std::span<const FieldValue> fields, bool wide);
  void HashSetTimed(ElementReader elements);
  [[nodiscard]] bool HashDeleteTimed(ElementReader elements);
  [[nodiscard]] bool Overwrite(ElementReader elements);
  void HashSetTable(Collection& collection, ElementReader elements);
  void SetAddTable(Collection& collection, ElementReader elements);
  [[nodiscard]] bool TableRemove(ElementReader elements);
  [[nodiscard]] bool PackedRemove(ElementReader elements, size_t stride);
  void WriteBack(ValueType type, Encoding encoding);
  /// Has entry() hold `given`, and creates the entry if absent. nullptr: an empty one.
  Collection& BecomeTable(ValueType type, std::unique_ptr<Collection> given = nullptr);

  const Context& context_;
  Table& table_;
  const KeyRef& key_;
  Entry* entry_;
  size_t expired_ = 0;
};

}  // namespace cloakroom
