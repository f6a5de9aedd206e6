#include "store/table/slab_heap.h"

#include <malloc.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>

#include "store/base/allocation.h"
#include "store/base/check.h"

#if defined(__SANITIZE_ADDRESS__)
#include <sanitizer/asan_interface.h>
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#endif
#endif

// Under AddressSanitizer, a freed block is poisoned except for the first eight bytes, which the
// heap uses. A use after free is then detected just as it is with malloc.
#if !defined(ASAN_POISON_MEMORY_REGION)
#define ASAN_POISON_MEMORY_REGION(address, bytes) (static_cast<void>(address))
#define ASAN_UNPOISON_MEMORY_REGION(address, bytes) (static_cast<void>(address))
#endif

namespace cloakroom {
namespace {

constexpr size_t kHeaderBytes = 48;
constexpr uint8_t kFreeMark = 0xFF;
constexpr uint16_t kNone = 0xFFFF;
constexpr uint32_t kStableShare =
    10'000;  // A size class is stable if it has freed at most one in this many blocks.

// Returns how many blocks fit in a page. The first page of a subdivided chunk is slightly smaller.
size_t CapacityOfPage(size_t span, size_t block_bytes) {
  return (PageArena::kSpans[span] - kHeaderBytes) / block_bytes;
}

uint16_t NextFree(const uint8_t* block) {
  uint16_t next = 0;
  std::memcpy(&next, block, 2);
  return next;
}

void MarkFree(uint8_t* block, uint16_t next) {
  std::memcpy(block, &next, 2);
  block[6] = kFreeMark;
}

}  // namespace

struct SlabHeap::Page {
  Class* owner;
  Page* previous;
  Page* next;
  uint32_t block_bytes;
  uint16_t capacity;
  uint16_t live;
  uint16_t unused;   // the index of the first block that has never been allocated
  uint16_t free;     // head of the list of freed blocks, or kNone
  uint16_t bin_low;  // the page leaves its bin when live < bin_low or live >= bin_high
  uint16_t bin_high;
  uint8_t bin;
  uint8_t span;  // the page's size, as an index into PageArena::kSpans

  uint8_t* At(uint32_t i) {
    return reinterpret_cast<uint8_t*>(this) + kHeaderBytes + size_t{i} * block_bytes;
  }
};

SlabHeap::~SlabHeap() {
  if (evacuated_ != nullptr) Release(evacuated_);
  if (!classes_) return;
  static_assert(sizeof(Page) <= kHeaderBytes);
  for (const auto& c : classes_->made) {
    if (!c) continue;
    for (Page* page : c->bins)
      while (page != nullptr) {
        Page* next = page->next;
        Release(page);
        page = next;
      }
  }
}

SlabHeap::Page* SlabHeap::PageOf(Block block) {
  return reinterpret_cast<Page*>(PageArena::Find(block.at));
}

void SlabHeap::Release(Page* page) {
  ASAN_UNPOISON_MEMORY_REGION(page, PageArena::kSpans[page->span] - kHeaderBytes);
  PageArena::Get().Free(reinterpret_cast<char*>(page));
}

size_t SlabHeap::Capacity(Block block) {
  return block.kind == BlockKind::kMalloc ? malloc_usable_size(block.at)
                                          : PageOf(block)->block_bytes;
}

void SlabHeap::ForEachOnPage(Block block, FunctionRef<void(const void*)> visit) {
  if (block.kind == BlockKind::kMalloc) return;
  Page* const page = PageOf(block);
  // The page is not in the CPU cache. Prefetch all its blocks, so that the cache misses overlap.
  for (uint32_t i = 0; i < page->unused; ++i) __builtin_prefetch(page->At(i));
  for (uint32_t i = 0; i < page->unused; ++i)
    if (page->At(i)[6] != kFreeMark) visit(page->At(i));
}

Block SlabHeap::AllocateFromMalloc(size_t bytes) {
  void* at = std::malloc(bytes);
  CheckAllocation(at != nullptr);
  Adopt({at, BlockKind::kMalloc});
  return {at, BlockKind::kMalloc};
}

void SlabHeap::Adopt(Block block) {
  malloc_bytes_ += malloc_usable_size(block.at);
  ++malloc_blocks_;
}

void SlabHeap::Disown(Block block) {
  malloc_bytes_ -= malloc_usable_size(block.at);
  --malloc_blocks_;
}

bool SlabHeap::WantsMalloc(size_t size_class) {
  if (!classes_) {
    if (malloc_bytes_ < kSmallHeapBytes) return true;
    classes_ = std::make_unique<Classes>();
  }
  uint16_t& from_malloc = classes_->malloc_bytes[size_class];
  if (from_malloc >= kSmallClassBytes) return false;
  from_malloc += static_cast<uint16_t>(BlockBytes(size_class));
  return true;
}

SlabHeap::Class& SlabHeap::ClassAt(size_t size_class) {
  std::unique_ptr<Class>& c = classes_->made[size_class];
  if (!c) [[unlikely]] {
    c = std::make_unique<Class>();
    c->block_bytes = static_cast<uint32_t>(BlockBytes(size_class));
    c->number = static_cast<uint32_t>(size_class);
    ++classes_->count;
  }
  return *c;
}

Block SlabHeap::Allocate(size_t bytes) {
  if (bytes > kSlabBytesMax) {
    if (bytes < DeferredFree::kBlockBytesMin / 2) return AllocateFromMalloc(bytes);
    // Free up to twice the requested size first. Otherwise a transaction that repeatedly overwrites
    // a value would keep every copy in memory.
    FreeDeferred(bytes / 2048);
    const Block block = AllocateFromMalloc(bytes);
    reusable_bytes_ =
        static_cast<uint32_t>(std::min(reusable_bytes_ + Capacity(block), kReusedBytesMax));
    return block;
  }
  const size_t size_class = ClassOf(bytes);
  if ((!classes_ || classes_->malloc_bytes[size_class] < kSmallClassBytes) &&
      WantsMalloc(size_class))
    return AllocateFromMalloc(bytes);
  Class& c = ClassAt(size_class);
  Page* page = nullptr;
  for (uint32_t bin = kBins; bin-- > 0 && page == nullptr;) page = c.bins[bin];
  if (page == nullptr) page = NewPage(c);
  uint8_t* at = nullptr;
  if (page->free != kNone) {
    at = page->At(page->free);
    DCHECK(at[6] == kFreeMark);
    page->free = NextFree(at);
  } else {
    at = page->At(page->unused++);
  }
  ASAN_UNPOISON_MEMORY_REGION(at, page->block_bytes);
  at[6] = 0;
  ++c.live;
  slab_used_bytes_ += page->block_bytes;
  if (++page->live >= page->bin_high) Rebin(page);
  return {at, BlockKind::kPage};
}

void SlabHeap::Free(Block block) {
  if (block.kind == BlockKind::kMalloc) {
    const size_t bytes = malloc_usable_size(block.at);
    --malloc_blocks_;
    if (defers_ && bytes >= DeferredFree::kBlockBytesMin) {
      if (bytes > reusable_bytes_) return deferred_.Add(block.at, bytes);
      reusable_bytes_ -= static_cast<uint32_t>(bytes);
    }
    malloc_bytes_ -= bytes;
    std::free(block.at);
    return;
  }
  Page* page = PageOf(block);
  auto* at = static_cast<uint8_t*>(block.at);
  DCHECK(at[6] != kFreeMark);
  MarkFree(at, page->free);
  ASAN_POISON_MEMORY_REGION(at + 8, page->block_bytes - 8);
  page->free = static_cast<uint16_t>((at - page->At(0)) / page->block_bytes);
  const uint32_t number = page->owner->number;
  --page->owner->live;
  ++page->owner->freed;
  slab_used_bytes_ -= page->block_bytes;
  --page->live;
  if (page == evacuated_) {
    if (page->live == 0) FreePage(page);
  } else if (page->live < page->bin_low || page->live == 0) {
    Rebin(page);
  }
  const std::unique_ptr<Class>& c = classes_->made[number];
  // A size class may keep one empty page as a spare, but only while it has live blocks.
  while (c && c->live == 0) FreePage(EmptiestPage(*c));
  if (c) RecordSparse(*c);
}

bool SlabHeap::FreePages(size_t pages) {
  for (size_t number = 0; pages > 0 && page_bytes_ > 0;) {
    Page* page = evacuated_;
    while (page == nullptr) {
      if (const std::unique_ptr<Class>& c = classes_->made[number])
        page = *std::ranges::find_if(c->bins, [](const Page* first) { return first != nullptr; });
      else
        ++number;
    }
    slab_used_bytes_ -= size_t{page->live} * page->block_bytes;
    page->owner->live -= page->live;
    FreePage(page);
    --pages;
  }
  return page_bytes_ == 0;
}

size_t SlabHeap::FreeDeferred(size_t budget) {
  if (deferred_.empty()) return budget;
  malloc_bytes_ -= deferred_.bytes();
  budget = deferred_.Step(budget);
  malloc_bytes_ += deferred_.bytes();
  return budget;
}

Block SlabHeap::Resize(Block block, size_t used, size_t bytes) {
  if (block.kind == BlockKind::kMalloc) {
    const size_t old = malloc_usable_size(block.at);
    // Keep a block that shrinks only slightly, because the value usually grows again.
    if (bytes <= old && bytes >= old / 2) return block;
    if (bytes > kSlabBytesMax) {
      void* at = std::realloc(block.at, bytes);
      CheckAllocation(at != nullptr);
      malloc_bytes_ += malloc_usable_size(at) - old;
      return {at, BlockKind::kMalloc};
    }
  } else if (bytes <= kSlabBytesMax && RoundUp(bytes) == PageOf(block)->block_bytes) {
    return block;
  }
  const Block fresh = Allocate(bytes);
  std::memcpy(fresh.at, block.at, std::min(used, bytes));
  Free(block);
  return fresh;
}

// A size class with few blocks uses small pages, so that a partly filled page wastes little. At
// most a sixteenth of a page may be left over at its end.
size_t SlabHeap::SpanFor(const Class& c) {
  constexpr size_t kLargest = PageArena::kSpans.size() - 1;
  for (size_t span = 0; span < kLargest; ++span) {
    const size_t bytes = PageArena::kSpans[span];
    const size_t available = bytes - kHeaderBytes;
    if (c.block_bytes > available / 2) continue;
    const bool tail_is_small = available % c.block_bytes <= available / 16;
    const bool larger_is_small_part = bytes * 4 <= size_t{c.live} * c.block_bytes / 8;
    if (tail_is_small && !larger_is_small_part) return span;
  }
  return kLargest;
}

SlabHeap::Page* SlabHeap::NewPage(Class& c) {
  const size_t span = SpanFor(c);
  const PageArena::Page memory = PageArena::Get().Allocate(span);
  auto* page = reinterpret_cast<Page*>(memory.at);
  *page = Page{};
  page->owner = &c;
  page->block_bytes = c.block_bytes;
  page->capacity = static_cast<uint16_t>((memory.bytes - kHeaderBytes) / c.block_bytes);
  page->free = kNone;
  page->span = static_cast<uint8_t>(span);
  page_bytes_ += PageArena::kSpans[span];
  c.capacity += page->capacity;
  c.pages[span] += 1;
  Link(page, 0);
  return page;
}

void SlabHeap::FreePage(Page* page) {
  if (page == evacuated_)
    evacuated_ = nullptr;
  else
    Unlink(page);
  Class& c = *page->owner;
  page_bytes_ -= PageArena::kSpans[page->span];
  c.capacity -= page->capacity;
  c.pages[page->span] -= 1;
  Release(page);
  if (c.capacity > 0) return;
  // An empty size class goes back to using malloc. Otherwise repeatedly allocating and freeing a
  // single block would request a page from the kernel each time.
  classes_->malloc_bytes[c.number] = 0;
  --classes_->count;
  classes_->made[c.number].reset();
}

void SlabHeap::Link(Page* page, uint32_t bin) {
  Page*& head = page->owner->bins[bin];
  page->bin = static_cast<uint8_t>(bin);
  page->bin_low = static_cast<uint16_t>((bin * page->capacity + kBins - 1) / kBins);
  page->bin_high = bin == kFullBin
                       ? kNone
                       : static_cast<uint16_t>(((bin + 1) * page->capacity + kBins - 1) / kBins);
  page->previous = nullptr;
  page->next = head;
  if (head != nullptr) head->previous = page;
  head = page;
}

void SlabHeap::Unlink(Page* page) {
  if (page->previous != nullptr)
    page->previous->next = page->next;
  else
    page->owner->bins[page->bin] = page->next;
  if (page->next != nullptr) page->next->previous = page->previous;
}

// Frees an empty page immediately, unless it is the only free space in its size class.
void SlabHeap::Rebin(Page* page) {
  const Class& c = *page->owner;
  if (page->live == 0 && (c.live == 0 || c.capacity - c.live > page->capacity)) {
    FreePage(page);
    return;
  }
  Unlink(page);
  Link(page, page->live == page->capacity ? kFullBin : page->live * kBins / page->capacity);
}

size_t SlabHeap::LargestSpan(const Class& c) {
  size_t span = PageArena::kSpans.size() - 1;
  while (span > 0 && c.pages[span] == 0) --span;
  return span;
}

// Whether a size class has shrunk so much that it should use smaller pages.
bool SlabHeap::IsOversized(const Class& c) {
  const size_t largest = LargestSpan(c);
  return PageArena::kSpans[largest] > size_t{c.live} * c.block_bytes / 4 && SpanFor(c) < largest;
}

// Whether over 10% of a size class is free, and a page can be emptied into other or smaller pages.
// Once started, compaction continues down to 5%, so that it need not restart soon. Keeping a busy
// class that dense at all times would take twice as many moves.
bool SlabHeap::IsSparse(const Class& c) {
  const uint32_t free = c.capacity - c.live;
  if (c.live == 0) return c.capacity > 0;
  return free > c.capacity / (c.emptying ? 20 : 10) &&
         (free >= CapacityOfPage(LargestSpan(c), c.block_bytes) || IsOversized(c));
}

void SlabHeap::RecordSparse(const Class& c) {
  uint64_t& word = classes_->sparse[c.number / 64];
  const uint64_t bit = uint64_t{1} << (c.number % 64);
  if ((word & bit) != 0 || !IsSparse(c)) return;
  ++sparse_count_;
  word |= bit;
}

void SlabHeap::MarkStablePages() {
  if (!classes_) return;
  for (const auto& c : classes_->made) {
    if (!c) continue;
    if (c->freed <= c->capacity / kStableShare) {
      c->emptying = true;
      RecordSparse(*c);
    }
    c->freed = 0;
  }
}

// Returns the next page to compact, from the emptiest bin. In an oversized class, picks a large
// page.
SlabHeap::Page* SlabHeap::EmptiestPage(const Class& c) {
  const bool oversized = IsOversized(c);
  const size_t largest = LargestSpan(c);
  for (Page* page : c.bins)
    for (; page != nullptr; page = page->next)
      if (!oversized || page->span == largest) return page;
  return nullptr;
}

// Picks a page to compact and removes it from its bin. Returns false if no size class is sparse.
bool SlabHeap::PickPage() {
  if (sparse_count_ == 0) return false;
  for (size_t i = 0; i < classes_->sparse.size(); ++i)
    for (uint64_t& word = classes_->sparse[i]; word != 0; word &= word - 1) {
      const size_t number = i * 64 + static_cast<size_t>(std::countr_zero(word));
      if (PickPage(number)) return true;
      --sparse_count_;
    }
  return false;
}

bool SlabHeap::PickPage(size_t number) {
  while (Class* const c = classes_->made[number].get()) {
    c->emptying = IsSparse(*c);
    Page* const page = c->emptying ? EmptiestPage(*c) : nullptr;
    if (page == nullptr) return false;
    if (page->live == 0) {
      FreePage(page);
      continue;
    }
    Unlink(page);
    evacuated_ = page;
    evacuated_next_ = 0;
    return true;
  }
  return false;
}

Block SlabHeap::NextToMove() {
  if (evacuated_ == nullptr && !PickPage()) return {};
  Page* page = evacuated_;
  for (; evacuated_next_ < page->unused; ++evacuated_next_) {
    uint8_t* at = page->At(evacuated_next_);
    if (at[6] != kFreeMark) return {at, BlockKind::kPage};
  }
  CheckFailed("a page under evacuation holds a live block", __FILE__, __LINE__);
}

}  // namespace cloakroom
