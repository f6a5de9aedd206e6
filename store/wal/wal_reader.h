#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/wal/wal_break.h"
#include "store/wal/wal_segment.h"

namespace cloakroom {

/// Reads the records of a log in order, over all its segments. Blocks. Changes nothing.
class WalReader {
 public:
  /// Opens the log to read from record `from` >= 1 on. A directory without a log has an empty one.
  ///   errors  those of ListWalSegments, and
  ///           kDamaged  the log begins after `from`
  [[nodiscard]] static Result<WalReader> Open(Disk& disk, const std::string& directory,
                                              uint64_t from);

  /// Reads the next record. `ops` is valid until the next call. False: the log has ended, or its
  /// tail is torn (see torn()).
  ///   errors  kDamaged  with the file, the offset, and what to do
  ///           kIo       reading has failed
  [[nodiscard]] Result<bool> Next(RecordHeader& header, std::string_view& ops);

  /// The number of the next record: `from` at first, then one more than the newest record read.
  [[nodiscard]] uint64_t next() const { return next_; }
  /// The first record that the log does not have. Valid once Next has returned false. Unlike
  /// next(), it may be less than `from`.
  [[nodiscard]] uint64_t end() const { return expected_; }
  /// Where the next frame begins, or would begin.
  struct Location {
    size_t segment = 0;
    uint64_t offset = 0;
  };
  [[nodiscard]] Location location() const { return {index_, offset_}; }
  /// Where the record begins that Next has returned last, and the header of the record before it.
  [[nodiscard]] const Location& record_location() const { return record_location_; }
  [[nodiscard]] const RecordHeader& before() const { return before_; }
  /// The newest record that was read, even if it comes before `from`.
  [[nodiscard]] const RecordHeader& newest() const { return newest_; }
  /// The highest record of which a marker or a header says that it was durable.
  [[nodiscard]] uint64_t known_durable() const { return known_durable_; }
  /// Where the tail is torn, if it is. Valid once Next has returned false.
  [[nodiscard]] const std::optional<WalBreak>& torn() const { return torn_; }
  /// Where the log is damaged. Valid once Next has failed.
  [[nodiscard]] const std::optional<WalBreak>& damage() const { return damage_; }
  /// The segments that have at least a header, or something in its place, oldest first.
  [[nodiscard]] const std::vector<WalSegment>& segments() const { return segments_; }
  /// The segments without any contents, which a start or a full disk has left.
  [[nodiscard]] const std::vector<WalSegment>& leftovers() const { return leftovers_; }
  /// The history id in the newest segment that has one.
  [[nodiscard]] const std::optional<HistoryId>& history() const { return history_; }

 private:
  explicit WalReader(Disk& disk) : disk_(&disk) {}

  [[nodiscard]] Result<bool> Step(RecordHeader& header, std::string_view& ops, bool& more);
  [[nodiscard]] Result<bool> NextSegment();
  [[nodiscard]] Result<bool> ReportBreak(std::string reason, bool cut_off);

  Disk* disk_;
  std::vector<WalSegment> segments_;
  std::vector<WalSegment> leftovers_;
  std::optional<HistoryId> history_;
  std::optional<WalSegmentReader> reader_;  // of segment index_, once that is open
  size_t index_ = 0;
  uint64_t offset_ = 0;
  uint64_t expected_ = 0;  // the number of the record at offset_
  uint64_t from_ = 0;
  uint64_t next_ = 0;
  uint64_t known_durable_ = 0;
  RecordHeader newest_;
  RecordHeader before_;
  Location record_location_;
  std::optional<WalBreak> torn_;
  std::optional<WalBreak> damage_;
  bool ended_ = false;
};

}  // namespace cloakroom
