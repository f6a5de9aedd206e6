#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/snapshot/image_format.h"
#include "store/snapshot/zstd_pack.h"

namespace cloakroom {

/// Checks the blocks of one image in order and unpacks them. They may come from a file or a socket.
class ImageBlocks {
 public:
  explicit ImageBlocks(uint32_t salt) : salt_(salt) {}

  /// Reads the next block. `whole` is its head and contents.
  ///   returns  the block's items, valid until the next call and as long as `whole`; no value: this
  ///            was the end, and it agrees with the blocks
  ///   errors   kDamaged  with the reason
  [[nodiscard]] Result<std::optional<std::string_view>> Read(std::string_view whole);
  /// What the end says. Valid once Read has returned no value.
  [[nodiscard]] const ImageEnd& end() const { return end_; }

 private:
  uint32_t salt_;
  uint32_t blocks_ = 0;
  uint64_t raw_bytes_ = 0;
  ImageEnd end_;
  ZstdUnpacker unpacker_;
  std::string items_;
};

}  // namespace cloakroom
