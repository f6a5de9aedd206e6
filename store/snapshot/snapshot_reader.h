#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/snapshot/snapshot_blocks.h"
#include "store/snapshot/snapshot_format.h"

namespace cloakroom {

/// Reads the blocks of a snapshot file in order, with blocking I/O. Its buffer holds 1 MiB, or one
/// block if that is larger, and never exceeds the file's size.
class SnapshotReader {
 public:
  /// Opens the file and checks its header.
  ///   errors  kNotFound, kIo  the file cannot be read
  ///           kUnavailable    written by a newer version
  ///           kDamaged        not a snapshot
  [[nodiscard]] static Result<SnapshotReader> Open(Disk& disk, const std::string& path);

  [[nodiscard]] const SnapshotHeader& header() const { return header_; }

  /// Reads the next block.
  ///   returns  its items, valid until the next call; no value for an end block that matches the
  ///            preceding blocks and is last in the file
  ///   errors   kDamaged  the message gives the file, the offset and what was expected
  ///            kIo
  [[nodiscard]] Result<std::optional<std::string_view>> Next();
  /// The end block's totals. Valid once Next has returned no value.
  [[nodiscard]] const SnapshotEnd& end() const { return checker_.end(); }

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] uint64_t read_bytes() const { return offset_; }
  [[nodiscard]] uint64_t size_bytes() const { return size_bytes_; }

  /// Builds an error from `reason` and the position of the last block read.
  [[nodiscard]] tl::unexpected<Error> Damaged(std::string_view reason,
                                              Code code = Code::kDamaged) const;

 private:
  SnapshotReader(std::string path, DiskFilePtr file, uint64_t size_bytes)
      : path_(std::move(path)), file_(std::move(file)), size_bytes_(size_bytes) {}

  [[nodiscard]] Result<std::string_view> Bytes(uint64_t offset, uint64_t size);

  std::string path_;
  DiskFilePtr file_;
  uint64_t size_bytes_;
  SnapshotHeader header_;
  SnapshotBlocks checker_{0};
  uint64_t offset_ = 0;
  uint64_t block_at_ = 0;  // the offset of the block that Next returned last
  uint32_t blocks_ = 0;
  bool ended_ = false;
  std::string window_;
  uint64_t window_at_ = 0;
};

}  // namespace cloakroom
