#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "store/base/function_ref.h"
#include "store/table/deferred_free.h"
#include "store/table/page_arena.h"

namespace cloakroom {

/// How a block was allocated. Stored in the lowest bit of the block pointer.
enum class BlockKind : uint8_t {
  kMalloc = 0,
  kPage = 1,  // on a page of the heap
};

struct Block {
  void* at = nullptr;
  BlockKind kind = BlockKind::kMalloc;
};

/// The slab allocator for one table's blocks. Size classes step by 4 bytes (8 from 512, 16 from 1
/// KiB, 64 from 2 KiB) up to kSlabBytesMax, on pages of 4 to 64 KiB from the PageArena. Larger
/// blocks come from malloc, as do the first few of each class, so that a small table holds no
/// mostly empty pages.
///
///   page
///   +--------+---------+---------+------+---------+--------------+
///   | header | block 0 | block 1 | free | block 3 | never used   |
///   +--------+---------+---------+------+---------+--------------+
///     48 B                         next free block (u16), ..., byte 6 = 0xFF
///
/// Byte 6 of an entry (type and encoding) is never 0xFF, which distinguishes used blocks from free
/// ones. A new block goes to the fullest page of its class. The owner evacuates sparse pages with
/// NextToMove. Empty pages return to the arena.
class SlabHeap {
 public:
  static constexpr size_t kSlabBytesMax = 6144;

  SlabHeap() = default;
  /// Frees the pages. The owner must have freed all blocks from malloc.
  ~SlabHeap();
  SlabHeap(const SlabHeap&) = delete;
  SlabHeap& operator=(const SlabHeap&) = delete;

  /// Allocates at least `bytes` uninitialized bytes, aligned to 4. While the block is in use, its
  /// byte 6 must not be 0xFF. Precondition: bytes >= 8.
  [[nodiscard]] Block Allocate(size_t bytes);
  void Free(Block block);
  /// Starts and stops counting a block from malloc that another heap or a reader also holds.
  void Adopt(Block block);
  void Disown(Block block);
  /// Resizes `block` to `bytes`, preserving its first `used` bytes. The block may move.
  [[nodiscard]] Block Resize(Block block, size_t used, size_t bytes);
  /// Rounds `bytes` up to its size class.
  [[nodiscard]] static constexpr size_t RoundUp(size_t bytes) { return BlockBytes(ClassOf(bytes)); }
  /// How many bytes `block` can hold. O(1).
  [[nodiscard]] static size_t Capacity(Block block);
  /// Visits the blocks in use on the page of `block`. A block from malloc has no page.
  static void ForEachOnPage(Block block, FunctionRef<void(const void*)> visit);

  /// The next block to move off a sparse page, or a null block if no class is sparse. Before any
  /// other call, the caller must allocate a block of the same size, copy to it, and free this one.
  [[nodiscard]] Block NextToMove();
  [[nodiscard]] bool Sparse() const { return evacuated_ != nullptr || sparse_count_ != 0; }

  /// Marks the pages of size classes with almost no frees since the last call. NextToMove then
  /// fills them more densely, a one-time cost for a stable class. Call this about ten times per
  /// second. O(classes in use).
  void MarkStablePages();

  /// Frees some pages, with all blocks on them. Returns true when none is left.
  [[nodiscard]] bool FreePages(size_t pages);

  /// Makes Free queue huge blocks from now on, except those that make up for later allocations.
  /// The owner must then call FreeDeferred.
  void DeferHugeFrees() {
    defers_ = true;
    reusable_bytes_ = 0;
  }
  /// Returns about `budget` pages of queued blocks to the kernel. Returns the unused budget.
  size_t FreeDeferred(size_t budget);
  [[nodiscard]] bool HasDeferredFrees() const { return !deferred_.empty(); }
  /// Bytes of queued blocks that are not released yet.
  [[nodiscard]] size_t deferred_bytes() const { return deferred_.bytes(); }

  [[nodiscard]] size_t page_bytes() const { return page_bytes_; }            // all pages
  [[nodiscard]] size_t slab_used_bytes() const { return slab_used_bytes_; }  // blocks on pages
  /// Bytes of blocks from malloc, including deferred_bytes().
  [[nodiscard]] size_t malloc_bytes() const { return malloc_bytes_; }
  [[nodiscard]] size_t malloc_blocks() const { return malloc_blocks_; }
  /// Memory of the heap's own bookkeeping.
  [[nodiscard]] size_t overhead_bytes() const {
    return classes_ ? sizeof(Classes) + classes_->count * sizeof(Class) : 0;
  }

 private:
  // Size classes: 0 to 127 in steps of 4 bytes, to 191 of 8, to 255 of 16, to 319 of 64.
  static constexpr size_t ClassOf(size_t bytes) {
    if (bytes <= 512) return (bytes + 3) / 4 - 1;
    if (bytes <= 1024) return 128 + (bytes - 505) / 8 - 1;
    return bytes <= 2048 ? 192 + (bytes - 1009) / 16 - 1 : 256 + (bytes - 1985) / 64 - 1;
  }
  static constexpr size_t BlockBytes(size_t size_class) {
    if (size_class < 128) return (size_class + 1) * 4;
    if (size_class < 192) return 512 + (size_class - 127) * 8;
    return size_class < 256 ? 1024 + (size_class - 191) * 16 : 2048 + (size_class - 255) * 64;
  }
  static constexpr size_t kClassCount = 320;
  // A table with less than this in blocks has no pages.
  static constexpr size_t kSmallHeapBytes = 48 << 10;
  // In a larger table, the first bytes of each class, up to this many, still come from malloc.
  static constexpr uint32_t kSmallClassBytes = 3 << 10;
  // Huge blocks return to malloc at once while they only make up for this much in new ones. A value
  // that is replaced then reuses its pages, whose faults would cost several times the copying.
  static constexpr size_t kReusedBytesMax = size_t{4} << 20;
  static constexpr uint32_t kBins = 8;  // bin n holds pages that are n/8 to (n+1)/8 full
  static constexpr uint32_t kFullBin = kBins;

  struct Page;
  struct Class {
    Page* bins[kBins + 1] = {};
    uint32_t block_bytes = 0;
    uint32_t number = 0;
    uint32_t capacity = 0;  // blocks that the pages can hold
    uint32_t live = 0;      // blocks in use
    uint32_t freed = 0;     // blocks freed since the last MarkStablePages
    bool emptying = false;  // was sparse, and is not dense yet
    std::array<uint32_t, PageArena::kSpans.size()> pages{};  // page count per span
  };
  struct Classes {
    std::array<std::unique_ptr<Class>, kClassCount> made;  // a class exists while it has pages
    std::array<uint16_t, kClassCount> malloc_bytes{};      // from malloc, before the first page
    std::array<uint64_t, kClassCount / 64> sparse{};       // one bit per class; may be stale
    size_t count = 0;
  };
  static_assert(kClassCount % 64 == 0);

  [[nodiscard]] static Page* PageOf(Block block);
  [[nodiscard]] Block AllocateFromMalloc(size_t bytes);
  [[nodiscard]] bool WantsMalloc(size_t size_class);
  [[nodiscard]] Class& ClassAt(size_t size_class);
  [[nodiscard]] Page* NewPage(Class& c);
  void FreePage(Page* page);
  static void Release(Page* page);
  static void Link(Page* page, uint32_t bin);
  static void Unlink(Page* page);
  void Rebin(Page* page);
  void RecordSparse(const Class& c);
  [[nodiscard]] static size_t SpanFor(const Class& c);
  [[nodiscard]] static size_t LargestSpan(const Class& c);
  [[nodiscard]] static bool IsSparse(const Class& c);
  [[nodiscard]] static bool IsOversized(const Class& c);
  [[nodiscard]] static Page* EmptiestPage(const Class& c);
  [[nodiscard]] bool PickPage(size_t number);
  [[nodiscard]] bool PickPage();

  std::unique_ptr<Classes> classes_;
  Page* evacuated_ = nullptr;  // the page that NextToMove empties; it is in no bin
  uint32_t evacuated_next_ = 0;
  size_t sparse_count_ = 0;  // bits set in Classes::sparse
  size_t page_bytes_ = 0;
  size_t slab_used_bytes_ = 0;
  size_t malloc_bytes_ = 0;
  size_t malloc_blocks_ = 0;
  uint32_t reusable_bytes_ = 0;  // see kReusedBytesMax
  bool defers_ = false;
  DeferredFree deferred_;
};

}  // namespace cloakroom
