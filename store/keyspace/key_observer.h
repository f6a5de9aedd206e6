#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Observes every key that an op changes, for WATCH. Expiry is not an op and is not reported,
/// so EXEC checks whether a watched key is still live. The functions are called within Apply:
/// they may read the keyspace, but must not apply ops.
class KeyObserver {
 public:
  virtual ~KeyObserver() = default;
  /// Called after the change. A rename reports both of its keys, a copy only the new one.
  virtual void KeyTouched(uint32_t db, std::string_view key) = 0;
  /// Called before the keys of `db` are flushed. All existing keys count as changed.
  virtual void DatabaseFlushed(uint32_t db) = 0;
  /// Called before the two databases are swapped.
  virtual void DatabasesSwapped(uint32_t db, uint32_t db2) = 0;
};

}  // namespace cloakroom
