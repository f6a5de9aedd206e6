#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/hash.h"
#include "store/base/result.h"

namespace cloakroom {

// The databases of rows, which no client can select: see store/rows/README.md. Their numbers are
// part of the formats, and do not depend on the option `databases`.
inline constexpr uint32_t kUsersDb = uint32_t{1} << 31;
inline constexpr uint32_t kUniqueDb = kUsersDb + 1;
inline constexpr uint32_t kSequencesDb = kUsersDb + 2;
inline constexpr uint32_t kUserOutboxDb = kUsersDb + 3;
inline constexpr uint32_t kFriendsDb = kUsersDb + 4;
inline constexpr uint32_t kFriendOutboxDb = kUsersDb + 5;
// For values that go to keys of other shards: see store/cluster/rows/PROTOCOL.md.
inline constexpr uint32_t kLocksDb = kUsersDb + 6;
inline constexpr uint32_t kReceiptsDb = kUsersDb + 7;
inline constexpr uint32_t kRowDatabases = 8;
/// The size of the hash tag with which each key of these databases begins.
inline constexpr size_t kRowTagBytes = 4;

[[nodiscard]] constexpr bool IsRowDb(uint64_t db) { return db - kUsersDb < kRowDatabases; }

/// Whether `db` exists beside `databases` numbered ones, or is one of them.
[[nodiscard]] constexpr bool HasDatabase(uint64_t db, uint32_t databases) {
  return db < databases || IsRowDb(db);
}

/// The slot by which an entry of `db` is owned and moved, if its key has the slot `key_slot`.
[[nodiscard]] constexpr uint32_t SlotIn(uint32_t db, uint32_t key_slot) {
  return db == kFriendsDb || db == kFriendOutboxDb ? kSlotCount + key_slot : key_slot;
}

/// Checks that a keyspace of `databases` databases can apply the ops of a record. Another process,
/// which may have more databases (option databases), has made the record. O(ops).
///   errors  kUnavailable  an op names a database that does not exist here
[[nodiscard]] Result<void> FitsDatabases(std::string_view ops, uint32_t databases);

}  // namespace cloakroom
