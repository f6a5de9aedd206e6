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

/// Reads a log's records in order, across segments. Blocking and read-only.
class WalReader {
 public:
  /// Opens the log at record `from` >= 1. A directory without segments is an empty log.
  ///   errors  kDamaged  the log begins after `from`; see also ListWalSegments
  [[nodiscard]] static Result<WalReader> Open(Disk& disk, const std::string& directory,
                                              uint64_t from);

  /// Reads the next record. `ops` is valid until the next call. Returns false at the end of the log
  /// or at a torn tail (see torn()).
  ///   errors  kDamaged  the message gives the file, the offset and a remedy
  ///           kIo       a read failed
  [[nodiscard]] Result<bool> Next(RecordHeader& header, std::string_view& ops);

  /// The number of the next record: `from` at first, then one more than the newest record read.
  [[nodiscard]] uint64_t next() const { return next_; }
  /// One past the log's last record. Valid once Next has returned false. Unlike next(), it may be
  /// less than `from`.
  [[nodiscard]] uint64_t end() const { return expected_; }
  /// Where the next frame begins, or would begin.
  struct Location {
    size_t segment = 0;
    uint64_t offset = 0;
  };
  [[nodiscard]] Location location() const { return {index_, offset_}; }
  /// The location of the record that Next last returned, and the header of its predecessor.
  [[nodiscard]] const Location& record_location() const { return record_location_; }
  [[nodiscard]] const RecordHeader& before() const { return before_; }
  /// The newest record that was read, even if it comes before `from`.
  [[nodiscard]] const RecordHeader& newest() const { return newest_; }
  /// The newest record that a marker or a segment header declares durable.
  [[nodiscard]] uint64_t known_durable() const { return known_durable_; }
  /// Where the tail is torn, if it is. Valid once Next has returned false.
  [[nodiscard]] const std::optional<WalBreak>& torn() const { return torn_; }
  /// Where the log is damaged. Valid once Next has failed.
  [[nodiscard]] const std::optional<WalBreak>& damage() const { return damage_; }
  /// The segments that have a header, valid or not, oldest first.
  [[nodiscard]] const std::vector<WalSegment>& segments() const { return segments_; }
  /// Blank segment files, left behind by a startup or a full disk.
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
  std::optional<WalSegmentReader> reader_;  // reads segment index_, once opened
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
