#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_load.h"
#include "store/snapshot/image_blocks.h"
#include "store/snapshot/image_decoder.h"

namespace cloakroom {

/// Reads an image into a keyspace as its bytes arrive, in pieces of any size. This is ImageLoader
/// for a socket. It checks every byte, and its memory grows only with the bytes that arrive.
class ImageStream {
 public:
  /// `keys` must be empty before the first block. After an error the keyspace is of no more use.
  explicit ImageStream(Keyspace& keys) : keys_(keys) {}

  /// Takes the next bytes. True: the image is complete.
  ///   errors  those of ImageLoader, without a file's name
  [[nodiscard]] Result<bool> Feed(std::string_view bytes);

  /// The header, once its bytes have arrived.
  [[nodiscard]] const std::optional<ImageHeader>& header() const { return header_; }
  [[nodiscard]] uint64_t entries() const { return decoder_ ? decoder_->entries() : 0; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }

 private:
  [[nodiscard]] Result<bool> ReadHeader();
  [[nodiscard]] Result<bool> ReadBlock();

  Keyspace& keys_;
  std::optional<ImageHeader> header_;
  std::optional<ImageBlocks> blocks_;
  std::unique_ptr<KeyspaceLoader> loader_;
  std::optional<ImageDecoder> decoder_;
  std::string buffer_;
  size_t at_ = 0;       // what was read of buffer_
  uint64_t bytes_ = 0;  // in all
  bool done_ = false;
};

}  // namespace cloakroom
