#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {

/// A place where the log cannot be read further. Record `sequence` should begin there.
struct WalBreak {
  size_t segment = 0;  // index among the segments
  uint64_t offset = 0;
  uint64_t sequence = 0;
  uint64_t needed = 0;    // the first record that must not be missing: `sequence`, or a later one
  std::string reason;     // "record 57 does not match its checksum"
  bool cut_off = false;   // the record would reach beyond the end of the file
  bool damaged = false;   // false: a torn tail, whose records were never promised
  uint64_t next = 0;      // the first whole record after the break; 0: none
  std::string next_path;  // the file of that record
  uint64_t next_offset = 0;
};

/// Decides whether a break is damage or only a torn tail, and completes `found`.
///
/// A power cut may lose any sector that was written and not synced. A later record may survive an
/// earlier one. So a valid record after the break alone does not prove damage. The log is damaged
/// if
///   - a marker, a header or a segment says that the missing record was durable once; or
///   - whole records follow, and the missing one is not a lost sector. A sector that never reached
///     the disk reads as zeros from the end of the record before.
/// `synced` is the highest record that a header says was durable. Reads the rest of the segment and
/// all of the next. Changes nothing.
[[nodiscard]] Result<void> ExamineWalBreak(Disk& disk, const std::vector<WalSegment>& segments,
                                           uint64_t synced, WalBreak& found);

}  // namespace cloakroom
