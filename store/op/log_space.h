#pragma once

#include <cstdint>

namespace cloakroom {

/// Whether the log has space for a record.
enum class LogSpace : uint8_t {
  kYes,
  kLater,  // space is being reserved; retry after GroupCommit next reports a change
  kNo,     // no space, and none can be reserved
};

/// The purpose of a record. On a full disk, each purpose can use reserved space that is closed to
/// the earlier ones.
enum class LogUse : uint8_t {
  kOrdinary,
  kBegun,   // the rest of a transaction, script or call to another shard; the passing of time
  kLogout,  // ends a login; on a replica, any record
};

}  // namespace cloakroom
