#pragma once

#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// The files in a data directory that have fixed names. README.md describes them.
#define CLOAKROOM_DIRECTORY_FILES(X)          \
  X(kClock, "clock")                          \
  X(kClusterPassword, "cluster.password")     \
  X(kClusterSuperseded, "cluster.superseded") \
  X(kClusterUsers, "cluster.users")           \
  X(kDiskProbe, "disk-probe")                 \
  X(kLastBackup, "last-backup")               \
  X(kLock, "cloakroom.lock")                  \
  X(kLoginKey, "login.key")                   \
  X(kMayLackLogouts, "may-lack-logouts")      \
  X(kNewestState, "newest-state")             \
  X(kRecoveredUntil, "recovered-until")       \
  X(kRenaming, "renaming")                    \
  X(kReplaced, "replaced")                    \
  X(kReplicationState, "replication.state")   \
  X(kRollback, "rollback")                    \
  X(kStarved, "starved")                      \
  X(kSynced, "synced")                        \
  X(kTopology0, "topology.0")                 \
  X(kTopology1, "topology.1")                 \
  X(kWithSessions, "with-sessions.img")

namespace file_name {
#define CLOAKROOM_DECLARE_NAME(constant, name) inline constexpr std::string_view constant = name;
CLOAKROOM_DIRECTORY_FILES(CLOAKROOM_DECLARE_NAME)
#undef CLOAKROOM_DECLARE_NAME
}  // namespace file_name

/// Whether `name` is one of those above, or that of its spare file.
[[nodiscard]] bool IsDirectoryFileName(std::string_view name);
[[nodiscard]] std::string PathIn(const std::string& directory, std::string_view name);

// These block.

[[nodiscard]] Result<bool> HasFile(Disk& disk, const std::string& directory, std::string_view name);
/// Creates the empty file `name`, durably.
[[nodiscard]] Result<void> CreateMarker(Disk& disk, const std::string& directory,
                                        std::string_view name);
/// Removes the file `name` if it exists, durably.
[[nodiscard]] Result<void> RemoveMarker(Disk& disk, const std::string& directory,
                                        std::string_view name);

}  // namespace cloakroom
