#pragma once

#include <cstdint>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/snapshot/image_loader.h"
#include "store/snapshot/image_scan.h"

namespace cloakroom {

/// Writes an image to a file as ImageSaver does, but blocks. A start uses it in slices, between
/// which it answers clients. SaveImageNow uses it in one go.
class ImageWriter {
 public:
  struct Options {
    std::string path;
    int zstd_level = kZstdLevel;  // 0: not compressed
  };
  /// Begins an image. The preconditions are those of ImageScan.
  ImageWriter(Disk& disk, Keyspace& keys, const ImageHeader& header, Options options);
  /// Removes the file if it is not complete.
  ~ImageWriter();
  ImageWriter(const ImageWriter&) = delete;
  ImageWriter& operator=(const ImageWriter&) = delete;

  /// Writes about `bytes` more. False: the image is complete and durable at its path. After an
  /// error the old file is still there. Do not call this again after false or an error.
  [[nodiscard]] Result<bool> Step(uint64_t bytes);
  /// Facts about the image, once Step has returned false.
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

/// Writes a whole image in one call. Blocks. For SAVE, the end of a server, and tools.
[[nodiscard]] Result<ImageInfo> SaveImageNow(Disk& disk, Keyspace& keys, const ImageHeader& header,
                                             const std::string& path, int zstd_level = kZstdLevel);

}  // namespace cloakroom
