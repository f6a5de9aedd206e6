#include "redis_compat/connections/buffers/read_arena.h"

#include <algorithm>

namespace cloakroom {

std::span<char> ReadArena::Space(size_t bytes_min) {
  if (block_ < blocks_.size() && kBlockBytes - used_ < bytes_min) {
    ++block_;
    used_ = 0;
  }
  if (block_ == blocks_.size()) {
    if ((block_ + 1) * kBlockBytes > kBytesMax || !MayAllocate()) return {};
    // Count the block's memory twice, because incomplete requests are later copied out of it.
    RecordAllocation(2 * kBlockBytes);
    blocks_.push_back(std::make_unique_for_overwrite<char[]>(kBlockBytes));
  }
  return {blocks_[block_].get() + used_, std::min(kBlockBytes - used_, kSpaceMax)};
}

void ReadArena::Reset(size_t allowance_bytes) {
  allowance_bytes_ = std::max(allowance_bytes, kBlockBytes);
  block_ = 0;
  used_ = 0;
  if (blocks_.size() > kBlocksKept) blocks_.resize(kBlocksKept);
}

}  // namespace cloakroom
