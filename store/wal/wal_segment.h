#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/wal/wal_format.h"

namespace cloakroom {

/// Describes one segment file.
struct WalSegment {
  std::string path;
  uint64_t first = 0;  // first record, according to the file name
  uint64_t size_bytes = 0;
  bool has_header = false;  // whether `header` could be read
  WalHeader header;
  bool empty = false;  // only zeros follow the header, or the file is all zeros
};

/// Lists the segments in `directory`, oldest first. A missing directory has none.
///   errors  kUnavailable  a segment was written by a newer version
///           kDamaged      a segment's first record does not match its name
///           kIo           a read failed
[[nodiscard]] Result<std::vector<WalSegment>> ListWalSegments(Disk& disk,
                                                              const std::string& directory);

/// Reads one segment through a window of 256 KiB, or of one frame if that is larger. Blocks.
class WalSegmentReader {
 public:
  [[nodiscard]] static Result<WalSegmentReader> Open(Disk& disk, const std::string& path);

  enum class Found : uint8_t {
    kFrame,
    kEnd,       // the end of the file, or nothing but zeros up to it
    kCutOff,    // a frame that extends past the end of the file
    kNoRecord,  // bytes that are not a frame
    kBadSum,    // a frame with a wrong checksum
  };

  /// Reads the frame at `offset` <= size_bytes(). On kFrame, `ops` is valid until the next call.
  [[nodiscard]] Result<Found> Read(uint64_t offset, uint32_t salt, WalFrame& frame,
                                   std::string_view& ops);

  /// Returns `size` bytes at `offset`, or fewer at the end of the file. Valid until the next call.
  [[nodiscard]] Result<std::string_view> Bytes(uint64_t offset, uint64_t size);
  [[nodiscard]] Result<bool> ZerosFrom(uint64_t offset);
  [[nodiscard]] uint64_t size_bytes() const { return size_bytes_; }

 private:
  WalSegmentReader(DiskFilePtr file, uint64_t size_bytes)
      : file_(std::move(file)), size_bytes_(size_bytes) {}

  DiskFilePtr file_;
  uint64_t size_bytes_;
  std::string window_;
  uint64_t window_at_ = 0;
};

}  // namespace cloakroom
