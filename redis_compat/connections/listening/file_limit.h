#pragma once

#include <cstddef>
#include <cstdint>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/process.h"

namespace cloakroom {

/// Open files that clients cannot use up. They are for the log, images and backups, listeners,
/// links to other nodes and the loop. Redis reserves as many.
inline constexpr size_t kOwnFiles = 32;
/// The part of kOwnFiles for replicas that connect when there are maxclients clients.
inline constexpr size_t kOverLimitFiles = 8;
/// Open files for each replica: its connection, and a segment of the log.
inline constexpr size_t kReplicaFiles = 2;

/// How many peers can connect to admin-port.
inline constexpr size_t kAdminConnectionsMax = 16;

struct FileRoom {
  uint32_t clients = 0;  // how many clients can connect, at most maxclients
  size_t files = 0;      // how many files the system allows
  size_t wanted = 0;     // how many files maxclients clients would need
};

/// Raises the system's limit of open files to what `settings` needs, or as far as possible. A
/// replica counts as kReplicaFiles clients. If there is an admin-port, it has files of its own.
///   errors  kUnavailable  the limit is too low for a single client
[[nodiscard]] Result<FileRoom> MakeFileRoom(Process& process, const Settings& settings);

}  // namespace cloakroom
