#pragma once

#include "redis_compat/config/settings.h"
#include "redis_compat/data_files.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Finds what to import into an empty data directory: the file that `request` names, or what a
/// Redis or BGSAVE has left there. If there are a dump file and an append-only file, it is the
/// newer one. An empty result means that the server starts with the directory as it is.
/// For a cluster node with --recover-until, it also sets the rollback mark.
///   errors  kInvalid  a file is named, but the directory is not empty; or the append-only file in
///                     it is incomplete
///           those of the disk
[[nodiscard]] Result<FirstState> FindFirstState(Disk& disk, const Settings& settings,
                                                const DataRequest& request);

}  // namespace cloakroom
