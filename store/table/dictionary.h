#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "store/table/zstd_free.h"

namespace cloakroom {

/// A zstd dictionary for small, similar values. Immutable, so threads can share it.
class Dictionary {
 public:
  /// Trains a dictionary in a few milliseconds, using some samples as content and all of them for
  /// statistics. zstd's own content selection is much slower and gains little on sessions.
  [[nodiscard]] static std::shared_ptr<const Dictionary> Learn(
      std::span<const std::string_view> samples);

  explicit Dictionary(std::string_view content);
  [[nodiscard]] size_t memory_bytes() const;

 private:
  friend class BlockCodec;
  std::unique_ptr<ZSTD_CDict_s, ZstdFree> for_compressing_;
  std::unique_ptr<ZSTD_DDict_s, ZstdFree> for_expanding_;
};

/// Compresses values to and from bare zstd blocks. A zstd frame would add a fifth to a small value.
/// Allocates on first use.
class BlockCodec {
 public:
  static constexpr size_t kPlainBytesMax = 32767;

  /// Returns the compressed block, valid until the next call. Empty if it would exceed `bytes_max`.
  ///   precondition  plain.size() <= kPlainBytesMax
  [[nodiscard]] std::string_view Compress(const Dictionary& dictionary, std::string_view plain,
                                          size_t bytes_max);
  /// Decompresses `block` into `plain`. Returns false if it is corrupt or the size differs.
  [[nodiscard]] bool Expand(const Dictionary& dictionary, std::string_view block,
                            std::span<char> plain);

  [[nodiscard]] size_t memory_bytes() const;

 private:
  std::unique_ptr<ZSTD_CCtx_s, ZstdFree> compressor_;
  std::unique_ptr<ZSTD_DCtx_s, ZstdFree> expander_;
  std::string frame_;
};

}  // namespace cloakroom
