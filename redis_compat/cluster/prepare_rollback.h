#pragma once

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {

/// Checks --recover-until before a cluster node loads its data, and sets the rollback mark. Does
/// nothing without `until`, or outside a cluster. Changes no data. Blocks.
///   errors  kInvalid     slots had other owners then. The topology does not go back, so their data
///                        would be lost
///           kOutOfRange  the node's files do not reach that point. The mark records this too
///           those of ReadState
[[nodiscard]] Result<void> PrepareRollback(Disk& disk, const Settings& settings,
                                           const RecoverUntil& until);

}  // namespace cloakroom
