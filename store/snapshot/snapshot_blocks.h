#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/snapshot/snapshot_format.h"
#include "store/snapshot/zstd_codec.h"

namespace cloakroom {

/// Verifies and decompresses the blocks of one snapshot, in order, from a file or a socket.
class SnapshotBlocks {
 public:
  explicit SnapshotBlocks(uint32_t salt) : salt_(salt) {}

  /// Processes the next block. `whole` is its header and contents.
  ///   returns  the block's items, valid until the next call and while `whole` is; no value for an
  ///            end block that matches the preceding blocks
  ///   errors   kDamaged
  [[nodiscard]] Result<std::optional<std::string_view>> Read(std::string_view whole);
  /// The end block's totals. Valid once Read has returned no value.
  [[nodiscard]] const SnapshotEnd& end() const { return end_; }

 private:
  uint32_t salt_;
  uint32_t blocks_ = 0;
  uint64_t raw_bytes_ = 0;
  SnapshotEnd end_;
  ZstdDecompressor decompressor_;
  std::string items_;
};

}  // namespace cloakroom
