#pragma once

#include <optional>

#include "store/base/time.h"
#include "store/keyspace/keyspace.h"
#include "store/rdb/rdb_writer.h"

namespace cloakroom {

/// What Origin::field_deadlines must be for WriteState: `dialect`, or no value if no hash field has
/// a deadline.
[[nodiscard]] inline std::optional<RdbDialect> DialectNeeded(const Keyspace& keys, TimeMs now,
                                                             RdbDialect dialect) {
  return keys.AnyFieldHasDeadline(now) ? std::optional(dialect) : std::nullopt;
}

/// Writes everything that is visible at `now` into a dump file: the databases, and the sessions as
/// hashes in database 0 (see rdb_session.h). Policies, tombstones and marks are not in it. A
/// session is left out if its key is taken in database 0. Returns how many were left out. O(all).
uint64_t WriteState(RdbWriter& writer, const Keyspace& keys, TimeMs now);

}  // namespace cloakroom
