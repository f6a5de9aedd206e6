#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/op/op.h"

namespace cloakroom {

/// The `rollback` marker file means that a cluster node was started with --recover-until, and that
/// its shard has had no primary since. It holds the epoch and sequence number (u64 each) of the
/// last record to keep. All functions block.

/// Writes the marker. `last.sequence` is 0 if the node's files do not reach back far enough.
[[nodiscard]] Result<void> SaveRollbackMark(Disk& disk, const std::string& directory,
                                            const RecordHeader& last);
/// The record in the marker, without its time, or no value if there is no marker.
///   errors  see StateFile::Load
[[nodiscard]] Result<std::optional<RecordHeader>> LoadRollbackMark(Disk& disk,
                                                                   const std::string& directory);
[[nodiscard]] Result<void> RemoveRollbackMark(Disk& disk, const std::string& directory);

/// The file `recovered-until` holds the options with which the last start has rolled back, as text.
/// A restart with the same options must not discard the changes since.

[[nodiscard]] Result<void> SaveLastRollback(Disk& disk, const std::string& directory,
                                            std::string_view options);
/// Whether the last start has rolled back with `options`. Empty `options` mean a start without a
/// rollback, which removes the file.
///   errors  see StateFile::Load
[[nodiscard]] Result<bool> RepeatsLastRollback(Disk& disk, const std::string& directory,
                                               std::string_view options);

}  // namespace cloakroom
