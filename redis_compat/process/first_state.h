#pragma once

#include "redis_compat/config/settings.h"
#include "redis_compat/process/data_files.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence.h"

namespace cloakroom {

/// Removes --recover-until from `request` if the option was left in place after the last start.
///   errors  see RepeatsLastRollback
[[nodiscard]] Result<void> SkipRepeatedRollback(Disk& disk, const Settings& settings,
                                                DataRequest& request);
/// Records the rollback of this start, if any. Call before the first client is served.
void RememberRollback(Disk& disk, const Settings& settings, const DataRequest& request);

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
