#pragma once

#include <string>
#include <vector>

#include "redis_compat/config/settings.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/persistence/persistence_options.h"

namespace cloakroom {

// Command-line operations that combine data from several shards. All of them block.

/// Implements --merge-backup: writes the backup `into`, and prints its contents and any gaps.
///   errors  kUnavailable if a server is using one of the directories; see also store/merge
[[nodiscard]] Result<void> MergeBackups(Disk& disk, const Settings& settings,
                                        const std::vector<std::string>& paths,
                                        const RecoverUntil& until, const std::string& into);

/// Implements --recover-from: sets `first` to the merged data of `paths`, and logs its contents.
/// If `first.is_past` is set, the data counts as past whatever it comes from.
///   errors  kInvalid if shards or slots are missing, unless `may_lack`; see also MergeBackups
[[nodiscard]] Result<void> RecoverShards(Disk& disk, const Settings& settings,
                                         const std::vector<std::string>& paths,
                                         const RecoverUntil& until, bool may_lack,
                                         FirstState& first);

/// If `first` names a backup of one shard among several, replaces it with a copy that contains
/// only that shard's slots.
[[nodiscard]] Result<void> KeepOwnSlots(Disk& disk, const Settings& settings, FirstState& first);

}  // namespace cloakroom
