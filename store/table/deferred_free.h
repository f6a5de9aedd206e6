#pragma once

#include <cstddef>
#include <vector>

namespace cloakroom {

/// Frees huge malloc blocks incrementally. Returning 300 MB to the kernel at once would stall all
/// clients for about 40 ms, so pages are released a few at a time and the block is freed last.
class DeferredFree {
 public:
  /// Smaller blocks are freed at once, which takes less time than queueing them.
  static constexpr size_t kBlockBytesMin = 256 << 10;

  DeferredFree() = default;
  /// Frees all remaining blocks immediately.
  ~DeferredFree();
  DeferredFree(const DeferredFree&) = delete;
  DeferredFree& operator=(const DeferredFree&) = delete;

  /// Takes ownership of a block from malloc. O(1).
  void Add(void* block, size_t bytes);
  /// Releases up to `budget` 4 KiB pages. Returns the unused budget.
  size_t Step(size_t budget);

  [[nodiscard]] bool empty() const { return blocks_.empty(); }
  /// Bytes not yet released.
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  struct Block {
    char* at;
    size_t bytes;
    // The length of the prefix that is already released.
    size_t given_back;
  };

  std::vector<Block> blocks_;
  size_t bytes_ = 0;
};

}  // namespace cloakroom
