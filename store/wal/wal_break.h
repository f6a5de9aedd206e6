#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {

/// A position beyond which the log is unreadable. Record `sequence` was expected there.
struct WalBreak {
  size_t segment = 0;  // index among the segments
  uint64_t offset = 0;
  uint64_t sequence = 0;
  uint64_t needed = 0;    // the first record that recovery needs; at least `sequence`
  std::string reason;     // "record 57 does not match its checksum"
  bool cut_off = false;   // the record extends past the end of the file
  bool damaged = false;   // false: a torn tail, whose records were never durable
  uint64_t next = 0;      // the first intact record after the break; 0: none
  std::string next_path;  // the file that contains record `next`
  uint64_t next_offset = 0;
};

/// Classifies a break as damage or a torn tail, and fills in the rest of `found`.
///
/// A power failure may lose any unsynced sector, in any order, so a valid record after the break
/// does not prove damage by itself. The log is damaged if
///   - a marker, a header or a later segment shows that the missing record was durable; or
///   - intact records follow, and no lost sector explains the gap. A lost sector reads as zeros
///     from the end of the previous record.
/// `synced` is the newest record that a segment header declares durable. Reads the rest of the
/// segment and all of the next one. Read-only.
[[nodiscard]] Result<void> ExamineWalBreak(Disk& disk, const std::vector<WalSegment>& segments,
                                           uint64_t synced, WalBreak& found);

}  // namespace cloakroom
