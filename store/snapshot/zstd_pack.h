#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "store/table/zstd_free.h"

namespace cloakroom {

/// Compresses blocks with zstd. Reuses its context (about 1 MiB) across blocks.
class ZstdPacker {
 public:
  /// `level` is a zstd level: 1 is fast, and lower levels are faster.
  explicit ZstdPacker(int level);
  /// Compresses `bytes` into `out`. Returns false if the result is not smaller.
  [[nodiscard]] bool Pack(std::string_view bytes, std::string& out);

 private:
  int level_;
  std::unique_ptr<ZSTD_CCtx_s, ZstdFree> context_;
};

class ZstdUnpacker {
 public:
  ZstdUnpacker();
  /// Decompresses one frame into `out`. Fails if it is malformed or does not yield `size` bytes.
  [[nodiscard]] bool Unpack(std::string_view bytes, size_t size, std::string& out);

 private:
  std::unique_ptr<ZSTD_DCtx_s, ZstdFree> context_;
};

}  // namespace cloakroom
