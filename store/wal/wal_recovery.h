#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/function_ref.h"
#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/op/wall_offsets.h"
#include "store/wal/wal_reader.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {

/// The result of log recovery, from which the writer continues.
struct WalEnd {
  RecordHeader newest;               // sequence 0: there was no record
  uint64_t reaches = 0;              // the log's last record, even if it was not read
  uint64_t records = 0;              // how many records were visited
  std::optional<HistoryId> history;  // no value if there are no segments
  std::vector<WalSegment> segments;  // the segments that are kept, oldest first
  /// The end of the frames in the last segment, if that has kept its preallocated space. Else 0.
  uint64_t resume_offset = 0;
};

/// Replays a log incrementally, then prepares it for appending. Blocks. Read-only until Finish.
class WalRecovery {
 public:
  /// Called for each record. Returning false truncates the log before that record.
  using Visit = FunctionRef<bool(const RecordHeader& header, std::string_view ops)>;

  /// Opens the log at record `from` >= 1. Fails like WalReader::Open.
  [[nodiscard]] static Result<WalRecovery> Open(Disk& disk, std::string directory, uint64_t from);

  /// Visits about `bytes` of records. Returns false when none remain. Fails like WalReader::Next.
  [[nodiscard]] Result<bool> Step(uint64_t bytes, Visit visit);

  /// Prepares the log for appending, once Step has returned false. Truncates a torn tail (with a
  /// log message) or the records that `visit` rejected. Syncs all visited records.
  [[nodiscard]] Result<WalEnd> Finish();

  [[nodiscard]] uint64_t read_bytes() const { return read_bytes_; }
  [[nodiscard]] uint64_t size_bytes() const { return size_bytes_; }
  [[nodiscard]] const WalReader& reader() const { return reader_; }

 private:
  WalRecovery(Disk& disk, std::string directory, WalReader reader);

  Disk* disk_;
  std::string directory_;
  WalReader reader_;
  WalEnd end_;
  uint64_t read_bytes_ = 0;
  uint64_t size_bytes_ = 0;
  std::optional<WalReader::Location> cut_;
};

/// Recovers a whole log in one call: creates the directory, then calls Open, Step and Finish.
[[nodiscard]] Result<WalEnd> RecoverWal(Disk& disk, const std::string& directory, uint64_t from,
                                        WalRecovery::Visit visit);

/// The output of --check-log: a line per segment, then the position and cause of any break. Times
/// are converted to wall-clock time with `offsets`.
struct WalReport {
  bool good = true;  // startup would accept the log
  std::string text;
};
[[nodiscard]] Result<WalReport> CheckWal(Disk& disk, const std::string& directory,
                                         const WallOffsets& offsets = {});

/// Drops record `sequence` and all later ones, for --truncate-log-at. Returns a summary for the
/// operator. Blocks. These errors leave the log unchanged:
///   errors  kOutOfRange  the log ends before the record
///           kDamaged     the log begins after the record, or is damaged before it
[[nodiscard]] Result<std::string> TruncateWalAt(Disk& disk, const std::string& directory,
                                                uint64_t sequence);

}  // namespace cloakroom
