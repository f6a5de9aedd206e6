#pragma once

#include <cstddef>
#include <cstdint>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/process.h"

namespace cloakroom {

/// File descriptors reserved for the log, snapshots, backups, listeners, links to other nodes and
/// the event loop. Redis reserves the same number.
inline constexpr size_t kOwnFiles = 32;
/// The part of kOwnFiles for replicas that connect when maxclients is reached.
inline constexpr size_t kOverLimitFiles = 8;
/// File descriptors per replica: its connection and one log segment.
inline constexpr size_t kReplicaFiles = 2;

/// How many peers can connect to admin-port.
inline constexpr size_t kAdminConnectionsMax = 16;

struct FileCapacity {
  uint32_t clients = 0;  // how many clients can connect, at most maxclients
  size_t files = 0;      // how many files the system allows
  size_t wanted = 0;     // how many files maxclients clients would need
};

/// Raises the open file limit to what `settings` needs, or as far as possible. A replica counts as
/// kReplicaFiles clients. An admin-port gets additional descriptors.
///   errors  kUnavailable  the limit is too low for a single client
[[nodiscard]] Result<FileCapacity> ReserveFiles(Process& process, const Settings& settings);

}  // namespace cloakroom
