#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Validates a client's name for a backup, and returns the file's absolute path. The name must
/// denote a file in `backup-dir`, with or without its path. Creates that directory if it is
/// missing. Blocks, but does not sync.
///   working_directory  absolute; the base of relative paths in `settings`
///   errors  kUnavailable  `backup-dir` is not set, or holds the server's snapshots or log
///           kInvalid      the name is not allowed, resembles a server file, or already exists
[[nodiscard]] Result<std::string> PrepareBackup(Disk& disk, const Settings& settings,
                                                const std::string& working_directory,
                                                std::string_view name);

}  // namespace cloakroom
