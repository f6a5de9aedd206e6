#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/snapshot/image_loader.h"
#include "store/snapshot/image_scan.h"

namespace cloakroom {

/// Like ImageSaver, but with blocking I/O. Startup calls Step repeatedly and answers clients in
/// between. SaveImageNow runs it to completion.
class ImageWriter {
 public:
  struct Options {
    std::string path;
    int zstd_level = kZstdLevel;  // 0: not compressed
  };
  /// Starts the snapshot. Same preconditions as ImageScan.
  ImageWriter(Disk& disk, Keyspace& keys, const ImageHeader& header, Options options);
  /// Removes the file if it is not complete.
  ~ImageWriter();
  ImageWriter(const ImageWriter&) = delete;
  ImageWriter& operator=(const ImageWriter&) = delete;

  /// Writes about `bytes` more. Returns false once the snapshot is durable at its path. An error
  /// leaves the old file in place. Do not call again after false or an error.
  [[nodiscard]] Result<bool> Step(uint64_t bytes);
  /// Valid once Step has returned false.
  [[nodiscard]] const ImageInfo& info() const { return info_; }

 private:
  [[nodiscard]] std::string Unfinished() const;
  [[nodiscard]] Result<void> Finish();

  Disk& disk_;
  const Options options_;
  ImageScan scan_;
  DiskFilePtr file_;
  uint64_t synced_ = 0;
  ImageInfo info_;
};

/// Writes a whole snapshot in one call. Blocks. For SAVE, shutdown and tools.
[[nodiscard]] Result<ImageInfo> SaveImageNow(Disk& disk, Keyspace& keys, const ImageHeader& header,
                                             const std::string& path, int zstd_level = kZstdLevel);

}  // namespace cloakroom
