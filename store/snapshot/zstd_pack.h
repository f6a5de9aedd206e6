#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "store/table/zstd_free.h"

namespace cloakroom {

/// Compresses blocks with zstd. Keeps its memory (about 1 MiB) from one block to the next.
class ZstdPacker {
 public:
  /// `level` is that of zstd: 1 is fast, and lower levels are faster.
  explicit ZstdPacker(int level);
  /// Compresses `bytes` into `out`. False: they did not become smaller.
  [[nodiscard]] bool Pack(std::string_view bytes, std::string& out);

 private:
  int level_;
  std::unique_ptr<ZSTD_CCtx_s, ZstdFree> context_;
};

class ZstdUnpacker {
 public:
  ZstdUnpacker();
  /// Unpacks `bytes`, which are one frame, into `out`. False: they are malformed, or do not give
  /// `size` bytes.
  [[nodiscard]] bool Unpack(std::string_view bytes, size_t size, std::string& out);

 private:
  std::unique_ptr<ZSTD_DCtx_s, ZstdFree> context_;
};

}  // namespace cloakroom
