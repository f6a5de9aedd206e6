#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace cloakroom {

/// Memory for all reads of a turn, one after the other. So most connections need no buffer of their
/// own, and a turn reads memory in order. Everything in it is dropped when the turn ends.
class ReadArena {
 public:
  /// The most that one turn reads. The other connections are read in the next turn.
  static constexpr size_t kBytesMax = size_t{16} << 20;
  /// The size of one read.
  static constexpr size_t kSpaceMax = size_t{64} << 10;
  static constexpr size_t kSpaceMin = size_t{16} << 10;

  /// Space for a read, of `bytes_min` to kSpaceMax bytes. Its memory is valid until Reset. Until
  /// Take, the next call returns the same space. Empty if the turn has read kBytesMax.
  [[nodiscard]] std::span<char> Space(size_t bytes_min = kSpaceMin);

  /// Marks the first `size_bytes` of the last Space as used.
  void Take(size_t size_bytes) { used_ += size_bytes; }

  /// Whether the next Space begins at `end`, so that the bytes before it can grow in place.
  [[nodiscard]] bool Continues(const char* end) const {
    return block_ < blocks_.size() && blocks_[block_].get() + used_ == end &&
           kBlockBytes - used_ >= kSpaceMin;
  }

  [[nodiscard]] size_t bytes() const { return blocks_.size() * kBlockBytes; }

  /// Drops all contents, and frees memory beyond what a usual turn needs.
  ///   allowance_bytes  about how much the reads before the next turn may allocate
  void Reset(size_t allowance_bytes = SIZE_MAX);

  /// Whether a read may allocate memory, here or in an InputBuffer. If not, it waits for a turn.
  [[nodiscard]] bool MayAllocate() const { return allowance_bytes_ > 0; }
  void NoteAllocation(size_t bytes) { allowance_bytes_ -= std::min(allowance_bytes_, bytes); }

 private:
  static constexpr size_t kBlockBytes = size_t{1} << 20;
  static constexpr size_t kBlocksKept = 4;

  std::vector<std::unique_ptr<char[]>> blocks_;
  size_t block_ = 0;  // index of the current block
  size_t used_ = 0;   // bytes used in the current block
  size_t allowance_bytes_ = SIZE_MAX;
};

}  // namespace cloakroom
