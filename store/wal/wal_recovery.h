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

/// What a recovery has found, and where the writer continues.
struct WalEnd {
  RecordHeader newest;               // sequence 0: there was no record
  uint64_t reaches = 0;              // the log ends with this record, which may not have been read
  uint64_t records = 0;              // how many records were visited
  std::optional<HistoryId> history;  // no value: there is no segment
  std::vector<WalSegment> segments;  // the segments that are kept, oldest first
};

/// Reads a log in slices, then prepares it for new records. Blocks. Changes nothing before Finish.
class WalRecovery {
 public:
  /// Gets a record. If it returns false, the log is cut before that record.
  using Visit = FunctionRef<bool(const RecordHeader& header, std::string_view ops)>;

  /// Opens the log to visit the records from `from` >= 1 on.
  ///   errors  those of WalReader
  [[nodiscard]] static Result<WalRecovery> Open(Disk& disk, std::string directory, uint64_t from);

  /// Visits the next records in order, about `bytes` of them. False: there are no more.
  ///   errors  those of WalReader
  [[nodiscard]] Result<bool> Step(uint64_t bytes, Visit visit);

  /// Prepares the log for new records. Call it once Step has returned false. Cuts a torn tail, with
  /// a log line, or the records that `visit` has refused. Syncs all visited records.
  [[nodiscard]] Result<WalEnd> Finish();

  /// How many bytes of the log were read, and how many it has.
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

/// Recovers a whole log in one call: makes the directory, then calls Open, Step and Finish.
[[nodiscard]] Result<WalEnd> RecoverWal(Disk& disk, const std::string& directory, uint64_t from,
                                        WalRecovery::Visit visit);

/// What --check-log prints: a line for each segment, then where and why the log breaks off, if it
/// does. Times are wall clock times, converted with `offsets`.
struct WalReport {
  bool good = true;  // a start would accept the log
  std::string text;
};
[[nodiscard]] Result<WalReport> CheckWal(Disk& disk, const std::string& directory,
                                         const WallOffsets& offsets = {});

/// Drops record `sequence` and everything after it, for --truncate-log-at. Returns what was done,
/// for a person. Blocks.
///   errors  kOutOfRange  the log ends before the record; nothing was changed
///           kDamaged     it begins after the record, or is damaged before it; nothing was changed
[[nodiscard]] Result<std::string> TruncateWalAt(Disk& disk, const std::string& directory,
                                                uint64_t sequence);

}  // namespace cloakroom
