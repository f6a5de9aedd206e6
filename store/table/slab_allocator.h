#pragma once

#include <cstddef>
#include <cstdint>

#include "store/table/slab_heap.h"

namespace cloakroom {

/// A standard allocator backed by a SlabHeap, which returns freed memory to the kernel page by page
/// instead of in one long call like malloc. The heap must outlive the container, and NextToMove
/// must never be called on it.
template <typename T>
class SlabAllocator {
 public:
  using value_type = T;

  explicit SlabAllocator(SlabHeap& heap) : heap_(&heap) {}
  template <typename Other>
  explicit(false) SlabAllocator(const SlabAllocator<Other>& other) : heap_(&other.heap()) {}

  [[nodiscard]] T* allocate(size_t count) {
    const Block block = heap_->Allocate(sizeof(Head) + count * sizeof(T));
    auto* const head = static_cast<Head*>(block.at);
    *head = static_cast<Head>(block.kind);
    return reinterpret_cast<T*>(head + 1);
  }
  void deallocate(T* at, size_t /*count*/) {
    Head* const head = reinterpret_cast<Head*>(at) - 1;
    heap_->Free({head, static_cast<BlockKind>(*head)});
  }

  [[nodiscard]] SlabHeap& heap() const { return *heap_; }
  friend bool operator==(const SlabAllocator&, const SlabAllocator&) = default;

 private:
  using Head = uint64_t;  // the BlockKind; sizes that are multiples of 8 are 8-byte aligned
  static_assert(alignof(T) <= alignof(Head) && sizeof(T) % alignof(Head) == 0);

  SlabHeap* heap_;
};

}  // namespace cloakroom
