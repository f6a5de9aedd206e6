#pragma once

#include "redis_compat/config/settings.h"
#include "redis_compat/data_files.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Chooses what to import into an empty data directory: the file that `request` names, or else
/// one that Redis or BGSAVE left there. Given both an RDB file and an append-only file, it
/// picks the newer. An empty result means that there is nothing to import. On a cluster node
/// with --recover-until, it also sets the rollback mark.
///   errors  kInvalid  a file is named but the directory is not empty, or the directory's
///                     append-only file is incomplete
///           disk errors
[[nodiscard]] Result<FirstState> FindFirstState(Disk& disk, const Settings& settings,
                                                const DataRequest& request);

}  // namespace cloakroom
