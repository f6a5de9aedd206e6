#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "store/base/result.h"
#include "store/env/disk.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_load.h"
#include "store/snapshot/image_decoder.h"
#include "store/snapshot/image_reader.h"

namespace cloakroom {

/// Facts about an image that was written or read.
struct ImageInfo {
  uint64_t sequence = 0;
  TimeMs time_ms = 0;
  uint64_t bytes = 0;
  uint64_t entries = 0;
};

/// Reads the file of an image into a keyspace, in slices. Blocks. For starts and tools.
class ImageLoader {
 public:
  /// `now` is the time for expired(). The errors are those of ImageReader::Open.
  [[nodiscard]] static Result<ImageLoader> Open(Disk& disk, const std::string& path,
                                                TimeMs now = 0);

  [[nodiscard]] const ImageHeader& header() const { return reader_.header(); }

  /// Loads about `bytes` more of the file into `keys`. True: there is more. All calls get the same
  /// `keys`, which are empty before the first. That call sets their time to the header's. After an
  /// error the keyspace is of no more use.
  ///   errors  kDamaged      with the file, the offset, and what was expected
  ///           kUnavailable  the image has more databases than the keyspace
  ///           kIo
  [[nodiscard]] Result<bool> Step(Keyspace& keys, size_t bytes);

  [[nodiscard]] uint64_t read_bytes() const { return reader_.read_bytes(); }
  [[nodiscard]] uint64_t size_bytes() const { return reader_.size_bytes(); }
  [[nodiscard]] uint64_t entries() const { return decoder_ ? decoder_->entries() : 0; }
  /// How many of the entries had ended by `now`. The log after the image frees them.
  [[nodiscard]] uint64_t expired() const { return decoder_ ? decoder_->expired() : 0; }

 private:
  ImageLoader(ImageReader reader, TimeMs now) : reader_(std::move(reader)), now_(now) {}

  ImageReader reader_;
  TimeMs now_;
  std::unique_ptr<KeyspaceLoader> loader_;  // set by the first Step
  std::optional<ImageDecoder> decoder_;
  bool done_ = false;
};

/// Reads a whole image and checks its sums and form, without a keyspace. The errors are those of
/// ImageLoader.
[[nodiscard]] Result<ImageInfo> CheckImage(Disk& disk, const std::string& path);

}  // namespace cloakroom
