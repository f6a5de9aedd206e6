#pragma once

#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/restore/backup_sender.h"
#include "store/restore/target_shards.h"

namespace cloakroom {

struct RestoreReport {
  std::string name;       // see BackupSender::Name
  std::string warning{};  // of the target
  KeptBlocks blocks{};
};

/// Restores a backup into an empty target, or completes an interrupted restore of the same backup.
/// Blocks. After an error, `target` tells whether it is still marked.
[[nodiscard]] Result<RestoreReport> RestoreBackup(Disk& disk, const RestoreOptions& options,
                                                  TargetShards& target);

/// Ends an unfinished restore and deletes its data. If some shards already serve clients, it keeps
/// the data, which is complete, and returns a warning.
///   errors  kNotFound  no restore is unfinished
[[nodiscard]] Result<RestoreReport> AbortRestore(TargetShards& target);

}  // namespace cloakroom
