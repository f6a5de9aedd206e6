#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// Reads a log that is still being written, in order and without blocking. Used for records that
/// are no longer in memory. An open segment stays readable even if it is dropped.
class WalTail {
 public:
  /// A segment file. `next_first` is the first record of the next segment, or 0 if there is none.
  struct SegmentFile {
    std::string path;
    uint64_t next_first = 0;
  };
  using Find = std::function<std::optional<SegmentFile>(uint64_t sequence)>;
  using Visit = std::function<void(const RecordHeader& header, std::string_view ops)>;
  using Done = std::function<void(Result<void> result)>;

  /// Starts at record `next`. `find` returns a record's segment, or no value if it was dropped.
  WalTail(Disk& disk, const HistoryId& history, uint64_t next, Find find);
  ~WalTail();
  WalTail(const WalTail&) = delete;
  WalTail& operator=(const WalTail&) = delete;

  /// Reads at least one record, and none after `last`. Calls `visit` for each, then `done`. Both
  /// run from the loop, never within this call or after destruction. One Read at a time.
  ///   precondition  `last` is at least next(), and has been written
  ///   errors        kOutOfRange  the record is no longer in the log
  ///                 kDamaged     the record is not at its expected position
  ///                 kIo
  void Read(uint64_t last, Visit visit, Done done);
  [[nodiscard]] uint64_t next() const { return next_; }

 private:
  void Open();
  void ReadPiece();
  void HandleRead(Result<std::string> bytes);
  [[nodiscard]] Result<bool> Parse();
  void Complete(Result<void> result);
  template <typename Call>
  [[nodiscard]] auto WhileAlive(Call call) const;

  Disk& disk_;
  uint32_t salt_;
  uint64_t next_;
  Find find_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);

  DiskFilePtr file_;
  SegmentFile place_;
  uint64_t offset_ = 0;  // where buffer_ begins in the file
  std::string buffer_;
  size_t piece_bytes_;  // the size of the next read

  uint64_t last_ = 0;
  Visit visit_;
  Done done_;
};

}  // namespace cloakroom
