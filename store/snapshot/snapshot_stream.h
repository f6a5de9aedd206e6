#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "store/base/result.h"
#include "store/keyspace/keyspace.h"
#include "store/keyspace/keyspace_load.h"
#include "store/snapshot/snapshot_blocks.h"
#include "store/snapshot/snapshot_decoder.h"

namespace cloakroom {

/// Like SnapshotLoader, but for a snapshot that arrives from a socket in pieces of any size.
/// Validates all input, and allocates memory only for bytes actually received.
class SnapshotStream {
 public:
  /// `keys` must be empty before the first block. After an error the keyspace is unusable.
  explicit SnapshotStream(Keyspace& keys) : keys_(keys) {}

  /// Consumes the next bytes. Returns true once the snapshot is complete.
  ///   errors  see SnapshotLoader, but without a file name
  [[nodiscard]] Result<bool> Feed(std::string_view bytes);

  /// The header, once its bytes have arrived.
  [[nodiscard]] const std::optional<SnapshotHeader>& header() const { return header_; }
  [[nodiscard]] uint64_t entries() const { return decoder_ ? decoder_->entries() : 0; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }

 private:
  [[nodiscard]] Result<bool> ReadHeader();
  [[nodiscard]] Result<bool> ReadBlock();

  Keyspace& keys_;
  std::optional<SnapshotHeader> header_;
  std::optional<SnapshotBlocks> blocks_;
  std::unique_ptr<KeyspaceLoader> loader_;
  std::optional<SnapshotDecoder> decoder_;
  std::string buffer_;
  size_t at_ = 0;       // bytes of buffer_ already consumed
  uint64_t bytes_ = 0;  // total received
  bool done_ = false;
};

}  // namespace cloakroom
