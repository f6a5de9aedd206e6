#pragma once

#include <cstdint>
#include <string_view>

#include "store/base/hash.h"
#include "store/base/result.h"

namespace cloakroom {

// Hidden databases for table rows: see store/rows/README.md. Their numbers are persistent and
// independent of the `databases` option.
inline constexpr uint32_t kUsersDb = uint32_t{1} << 31;
inline constexpr uint32_t kUniqueDb = kUsersDb + 1;
inline constexpr uint32_t kSequencesDb = kUsersDb + 2;
inline constexpr uint32_t kUserOutboxDb = kUsersDb + 3;
inline constexpr uint32_t kFriendsDb = kUsersDb + 4;
inline constexpr uint32_t kFriendOutboxDb = kUsersDb + 5;
// For cross-shard renames: see store/cluster/rows/PROTOCOL.md.
inline constexpr uint32_t kLocksDb = kUsersDb + 6;
inline constexpr uint32_t kReceiptsDb = kUsersDb + 7;
// Blocked users: see store/rows/user_block.h. Only these rows can expire.
inline constexpr uint32_t kBlocksDb = kUsersDb + 8;
inline constexpr uint32_t kRowDatabases = 9;
/// Every key in these databases starts with a hash tag of this size.
inline constexpr size_t kRowTagBytes = 4;

[[nodiscard]] constexpr bool IsRowDb(uint64_t db) { return db - kUsersDb < kRowDatabases; }

/// Whether `db` is one of the `databases` numbered databases or a hidden one.
[[nodiscard]] constexpr bool HasDatabase(uint64_t db, uint32_t databases) {
  return db < databases || IsRowDb(db);
}

/// The slot that determines ownership and migration of an entry in `db`, given its key's slot.
[[nodiscard]] constexpr uint32_t SlotIn(uint32_t db, uint32_t key_slot) {
  return db == kFriendsDb || db == kFriendOutboxDb ? kSlotCount + key_slot : key_slot;
}

/// Checks that a keyspace with `databases` databases can apply a record from another process, which
/// may be configured with more. O(ops).
///   errors  kUnavailable  an op names a database that does not exist here
[[nodiscard]] Result<void> FitsDatabases(std::string_view ops, uint32_t databases);

}  // namespace cloakroom
