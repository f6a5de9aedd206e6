#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/op/op.h"
#include "store/snapshot/recovery.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// The file `newest-state` says where a data directory's state ends, so that a start notices if the
/// newest segment or snapshot was deleted, or replaced by an older one. Its contents are
///     history id (16) | first record of the newest segment u64, 0 after a clean stop |
///     sequence number u64 and store time i64 of the newest record at that moment
///
/// The file is written only after what it names is durable, and is removed before the server itself
/// discards that. A missing or damaged file says nothing. So neither a crash nor a failed write can
/// make a complete state look like an earlier one.
class NewestState {
 public:
  NewestState(Disk& disk, std::string directory) : disk_(disk), directory_(std::move(directory)) {}

  /// Records that the log has a durable segment that begins with record `segment`. Call every
  /// iteration. Blocks only to create the file.
  void RecordSegment(const HistoryId& history, const RecordHeader& newest, uint64_t segment);
  /// Records that the server has stopped, and that its state is durable up to `newest`. Blocks.
  ///   errors  only if an outdated file remains
  [[nodiscard]] Result<void> RecordStop(const HistoryId& history, const RecordHeader& newest);
  /// Removes the file, durably. Blocks.
  [[nodiscard]] Result<void> Forget();

 private:
  void Create(const std::string& contents);

  Disk& disk_;
  const std::string directory_;
  /// Stays open and is overwritten in place. That needs no disk space, and a late write cannot undo
  /// Forget.
  DiskFilePtr file_;
  uint64_t segment_ = 0;  // of the last write; 0: none
  bool is_writing_ = false;
};

/// Whether `recovery` has ended before the state that the file names. Call it after the last Step
/// and before Finish. A torn tail does not count. Blocks.
[[nodiscard]] Result<bool> LacksNewestState(Disk& disk, const std::string& directory,
                                            const Recovery& recovery);

}  // namespace cloakroom
