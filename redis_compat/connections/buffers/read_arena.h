#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace cloakroom {

/// A bump allocator for all socket reads of one iteration, reset when the iteration ends. Most
/// connections thus need no input buffer of their own, and input is accessed sequentially.
class ReadArena {
 public:
  /// The input limit per iteration. Remaining connections are read in the next one.
  static constexpr size_t kBytesMax = size_t{16} << 20;
  /// The size of one read.
  static constexpr size_t kSpaceMax = size_t{64} << 10;
  static constexpr size_t kSpaceMin = size_t{16} << 10;

  /// Returns `bytes_min` to kSpaceMax bytes for a read, valid until Reset. Repeated calls return
  /// the same space until Take. Empty once kBytesMax or the allowance of Reset is used up.
  [[nodiscard]] std::span<char> Space(size_t bytes_min = kSpaceMin);

  /// Marks the first `size_bytes` of the last Space as used.
  void Take(size_t size_bytes) { used_ += size_bytes; }

  /// Whether the next Space begins at `end`, so that the bytes before it can grow in place.
  [[nodiscard]] bool Continues(const char* end) const {
    return block_ < blocks_.size() && blocks_[block_].get() + used_ == end &&
           kBlockBytes - used_ >= kSpaceMin;
  }

  [[nodiscard]] size_t bytes() const { return blocks_.size() * kBlockBytes; }

  /// Drops all contents, and frees the memory that a typical iteration does not need.
  ///   allowance_bytes  about how much the reads before the next iteration may allocate
  void Reset(size_t allowance_bytes = SIZE_MAX);

  /// Whether a read may allocate, here or in an InputBuffer. If not, it waits for the next Reset.
  [[nodiscard]] bool MayAllocate() const { return allowance_bytes_ > 0; }
  void RecordAllocation(size_t bytes) { allowance_bytes_ -= std::min(allowance_bytes_, bytes); }

 private:
  static constexpr size_t kBlockBytes = size_t{1} << 20;
  static constexpr size_t kBlocksKept = 4;

  std::vector<std::unique_ptr<char[]>> blocks_;
  size_t block_ = 0;  // index of the current block
  size_t used_ = 0;   // bytes used in the current block
  size_t allowance_bytes_ = SIZE_MAX;
};

}  // namespace cloakroom
