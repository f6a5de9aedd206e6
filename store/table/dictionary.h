#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "store/table/zstd_free.h"

namespace cloakroom {

/// A zstd dictionary for small values that look alike. It never changes, so threads can share it.
class Dictionary {
 public:
  /// Makes a dictionary of some of the samples, with the statistics of all. Takes a few
  /// milliseconds. zstd's search for the best pieces takes much longer, and gains little on
  /// sessions.
  [[nodiscard]] static std::shared_ptr<const Dictionary> Learn(
      std::span<const std::string_view> samples);

  explicit Dictionary(std::string_view content);
  [[nodiscard]] size_t memory_bytes() const;

 private:
  friend class BlockCodec;
  std::unique_ptr<ZSTD_CDict_s, ZstdFree> for_compressing_;
  std::unique_ptr<ZSTD_DDict_s, ZstdFree> for_expanding_;
};

/// Turns a value into a bare zstd block, and back. A frame around it would add a fifth to a small
/// value. Allocates nothing until it is used.
class BlockCodec {
 public:
  static constexpr size_t kPlainBytesMax = 32767;

  /// The block of `plain`, valid until the next call. Empty: it would have more than `bytes_max`.
  ///   precondition  plain.size() <= kPlainBytesMax
  [[nodiscard]] std::string_view Compress(const Dictionary& dictionary, std::string_view plain,
                                          size_t bytes_max);
  /// Fills `plain` from its block. False: the block is damaged, or gives another number of bytes.
  [[nodiscard]] bool Expand(const Dictionary& dictionary, std::string_view block,
                            std::span<char> plain);

  [[nodiscard]] size_t memory_bytes() const;

 private:
  std::unique_ptr<ZSTD_CCtx_s, ZstdFree> compressor_;
  std::unique_ptr<ZSTD_DCtx_s, ZstdFree> expander_;
  std::string frame_;
};

}  // namespace cloakroom
