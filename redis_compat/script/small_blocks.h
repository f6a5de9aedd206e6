#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace cloakroom {

/// A fixed-size arena for small, short-lived allocations, small enough to stay in the CPU
/// cache. The caller must remember each block's size.
class SmallBlocks {
 public:
  static constexpr size_t kBlockBytesMax = 256;

  SmallBlocks() : memory_(new char[kBytes]) {}

  /// Allocates a block, or returns nullptr if full. Precondition: 0 < bytes <= kBlockBytesMax.
  [[nodiscard]] void* Take(size_t bytes) {
    const size_t rounded = Rounded(bytes);
    Free*& free = free_[rounded / kStep];
    if (free != nullptr) {
      void* const block = free;
      free = free->next;
      return block;
    }
    if (kBytes - used_ < rounded) return nullptr;
    void* const block = memory_.get() + used_;
    used_ += rounded;
    return block;
  }
  /// Whether `block` was allocated by Take.
  [[nodiscard]] bool Owns(const void* block) const {
    return reinterpret_cast<uintptr_t>(block) - reinterpret_cast<uintptr_t>(memory_.get()) < kBytes;
  }
  void Return(void* block, size_t bytes) {
    Free*& free = free_[Rounded(bytes) / kStep];
    auto* const returned = static_cast<Free*>(block);
    returned->next = free;
    free = returned;
  }

 private:
  static constexpr size_t kBytes = size_t{1} << 20;
  static constexpr size_t kStep = 16;

  struct Free {
    Free* next;
  };

  static constexpr size_t Rounded(size_t bytes) { return (bytes + kStep - 1) / kStep * kStep; }

  std::unique_ptr<char[]> memory_;
  size_t used_ = 0;
  std::array<Free*, kBlockBytesMax / kStep + 1> free_{};
};

}  // namespace cloakroom
