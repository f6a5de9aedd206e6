#pragma once

#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/op/op.h"

namespace cloakroom {

/// The file `rollback` says that a cluster node was started with --recover-until, and that its
/// shard has had no primary since. It holds the epoch and the sequence number (u64 each) of the
/// last record that was to stay. All functions block.

/// Sets the mark. `last` has the sequence number 0 if the node's files do not reach back far
/// enough.
[[nodiscard]] Result<void> SaveRollbackMark(Disk& disk, const std::string& directory,
                                            const RecordHeader& last);
/// The record in the mark, without its time. No value: there is no mark.
///   errors  those of StateFile::Load
[[nodiscard]] Result<std::optional<RecordHeader>> LoadRollbackMark(Disk& disk,
                                                                   const std::string& directory);
[[nodiscard]] Result<void> RemoveRollbackMark(Disk& disk, const std::string& directory);

}  // namespace cloakroom
