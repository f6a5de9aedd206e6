#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// Gets every key that an op changes, for WATCH. An expiry is not an op and is not reported: a
/// client that watches a live key checks at its EXEC whether the key still lives. The functions are
/// called within Apply. They may read the keyspace, but not apply to it.
class KeyObserver {
 public:
  virtual ~KeyObserver() = default;
  /// Called after the change. A rename reports both of its keys, a copy only the new one.
  virtual void KeyTouched(uint32_t db, std::string_view key) = 0;
  /// Called before the keys of `db` are flushed. Those that exist at that moment change.
  virtual void DatabaseFlushed(uint32_t db) = 0;
  /// Called before the two databases change places.
  virtual void DatabasesSwapped(uint32_t db, uint32_t db2) = 0;
};

}  // namespace cloakroom
