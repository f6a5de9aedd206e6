#pragma once

#include <string>
#include <string_view>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/disk.h"

namespace cloakroom {

/// Checks the name that a client gives a backup, and returns the absolute path of its file. The
/// name is that of a file in backup-dir, alone or with its path. Creates backup-dir if it is
/// missing. Blocks, but does not sync.
///   working_directory  absolute; relative paths of `settings` begin there
///   errors  kUnavailable  backup-dir is not set, or is where the server keeps images or its log
///           kInvalid      the name is not allowed, is like those of the server's own files, or is
///                         that of an existing file
[[nodiscard]] Result<std::string> PrepareBackup(Disk& disk, const Settings& settings,
                                                const std::string& working_directory,
                                                std::string_view name);

}  // namespace cloakroom
