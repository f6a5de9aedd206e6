#pragma once

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/snapshot/recover_until.h"

namespace cloakroom {

/// Checks --recover-until before a cluster node loads its data, and sets the rollback mark. Does
/// nothing without `until`, or outside a cluster. Changes no data. Blocks.
///   errors  kInvalid     slots have moved since that point, so their data would be lost
[[nodiscard]] Result<void> PrepareRollback(Disk& disk, const Settings& settings,
                                           const RecoverUntil& until);

}  // namespace cloakroom
