#include "store/base/chunk_arena.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <utility>

#include "store/base/allocation.h"
#include "store/base/check.h"

// A build with AddressSanitizer gets its chunks from malloc, which finds leaks and stray accesses.
#if defined(__SANITIZE_ADDRESS__)
#define CLOAKROOM_CHUNKS_FROM_MALLOC 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define CLOAKROOM_CHUNKS_FROM_MALLOC 1
#endif
#endif
#if !defined(CLOAKROOM_CHUNKS_FROM_MALLOC)
#define CLOAKROOM_CHUNKS_FROM_MALLOC 0
#endif

namespace cloakroom {
namespace {

constexpr bool kFromMalloc = CLOAKROOM_CHUNKS_FROM_MALLOC != 0;
constexpr size_t kPagesAChunk = ChunkArena::kChunkBytes / 4096;

uintptr_t AddressOf(const void* at) { return reinterpret_cast<uintptr_t>(at); }

/// Maps memory that is excluded from core dumps, because key names may contain session ids.
char* MapAnywhere(size_t bytes) {
  void* at = mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (at == MAP_FAILED) return nullptr;
  (void)madvise(at, bytes, MADV_DONTDUMP);
  return static_cast<char*>(at);
}

/// Maps a 2 MiB region aligned to its size, or returns nullptr. Linux 6.7 and later align it
/// automatically. If the mapping limit prevents unmapping the excess, it stays untouched and uses
/// no memory.
char* MapRegion() {
  constexpr size_t kBytes = ChunkArena::kRegionBytes;
  char* at = MapAnywhere(kBytes);
  if (at == nullptr || AddressOf(at) % kBytes == 0) return at;
  (void)munmap(at, kBytes);
  at = MapAnywhere(2 * kBytes);
  if (at == nullptr) return nullptr;
  const size_t before = (kBytes - AddressOf(at) % kBytes) % kBytes;
  if (before > 0) (void)munmap(at, before);
  (void)munmap(at + before + kBytes, kBytes - before);
  return at + before;
}

}  // namespace

struct ChunkArena::Region {
  char* base = nullptr;
  Use use = Use::kWhole;
  bool huge = false;       // whether the region is a huge page; releasing a chunk clears this
  bool ever_huge = false;  // whether the region has ever been a huge page
  uint32_t used = 0;       // a bitmap of the chunks in use
  uint32_t dirty = 0;      // free chunks not yet returned to the kernel
  Region* previous = nullptr;
  Region* next = nullptr;
  Region* previous_dirty = nullptr;
  Region* next_dirty = nullptr;

  [[nodiscard]] uint32_t count() const { return static_cast<uint32_t>(std::popcount(used)); }
};

// Memory is returned to the kernel in whole pages, so chunks must not share a page.
ChunkArena::ChunkArena() { CHECK(kChunkBytes % static_cast<size_t>(getpagesize()) == 0); }

ChunkArena::~ChunkArena() {
  for (const auto& [base, region] : regions_) munmap(region->base, kRegionBytes);
  if (ready_ != nullptr) munmap(ready_, kRegionBytes);
}

ChunkArena& ChunkArena::Get() {
  // The arena is never freed, because tables may outlive all other objects.
  static auto* const arena = new ChunkArena;
  return *arena;
}

size_t ChunkArena::used_bytes_beside_malloc() const {
  return kFromMalloc ? 0 : used_bytes() - free_part_bytes_;
}

void* ChunkArena::Allocate(Use use) {
  ++used_chunks_;
  if (kFromMalloc) {
    void* chunk = std::aligned_alloc(kChunkBytes, kChunkBytes);
    CheckAllocation(chunk != nullptr);
    return chunk;
  }
  const Pool& pool = pools_[static_cast<size_t>(use)];
  const uint64_t with_space = pool.any & kNotFull;
  Region* region = with_space == 0
                       ? NewRegion(use)
                       : pool.by_used[63 - static_cast<uint32_t>(std::countl_zero(with_space))];
  Unlink(region);
  const uint32_t free = region->dirty != 0 ? region->dirty : ~region->used;
  const uint32_t bit = free & ~(free - 1);
  region->used |= bit;
  if (region->dirty != 0) {
    --free_chunks_;
    region->dirty &= ~bit;
    if (region->dirty == 0) UnlinkDirty(region);
  }
  Link(region);
  return region->base + static_cast<size_t>(std::countr_zero(bit)) * kChunkBytes;
}

void ChunkArena::Free(void* chunk) {
  --used_chunks_;
  if (kFromMalloc) {
    std::free(chunk);
    return;
  }
  const auto found = regions_.find(AddressOf(chunk) / kRegionBytes);
  CHECK(found != regions_.end());
  Region* region = found->second.get();
  const uint32_t bit = uint32_t{1} << (AddressOf(chunk) % kRegionBytes / kChunkBytes);
  CHECK((region->used & bit) != 0);
  Unlink(region);
  region->used &= ~bit;
  ++free_chunks_;
  if (region->dirty == 0) LinkDirty(region);
  region->dirty |= bit;
  Link(region);
}

ChunkArena::Region* ChunkArena::NewRegion(Use use) {
  auto made = std::make_unique<Region>();
  Region* region = made.get();
  region->use = use;
  AskForHugePage();  // Collect the requested huge page if it is ready.
  if (use == Use::kWhole && ready_ != nullptr) {
    region->base = static_cast<char*>(std::exchange(ready_, nullptr));
    region->huge = region->ever_huge = true;
  } else {
    region->base = MapRegion();
    CheckAllocation(region->base != nullptr);
  }
  regions_.emplace(AddressOf(region->base) / kRegionBytes, std::move(made));
  Link(region);
  whole_regions_ += use == Use::kWhole ? 1 : 0;
  AskForHugePage();
  return region;
}

void ChunkArena::AskForHugePage() {
  if (on_wants_huge_page_ && WantsHugePage()) on_wants_huge_page_();
}

// Unmapping part of a mapping can fail if the process has too many mappings. The empty region is
// then kept for reuse.
void ChunkArena::FreeRegion(Region* region) {
  const bool unmapped = munmap(region->base, kRegionBytes) == 0;
  if (!unmapped) {
    SplitHugePage(region);
    (void)madvise(region->base, kRegionBytes, MADV_DONTNEED);
  }
  Unlink(region);
  if (region->dirty != 0) UnlinkDirty(region);
  free_chunks_ -= static_cast<size_t>(std::popcount(region->dirty));
  region->dirty = 0;
  if (!unmapped) return Link(region);
  whole_regions_ -= region->use == Use::kWhole ? 1 : 0;
  huge_regions_ -= region->huge ? 1 : 0;
  ever_huge_regions_ -= region->ever_huge ? 1 : 0;
  regions_.erase(AddressOf(region->base) / kRegionBytes);
}

void* ChunkArena::MapForHugePage() {
  char* const at = MapRegion();
  // If madvise fails, the thread that touches the memory detects that it is not a huge page.
  if (at != nullptr) (void)madvise(at, kRegionBytes, MADV_HUGEPAGE);
  return at;
}

void ChunkArena::UnmapHugePage(void* page) { (void)munmap(page, kRegionBytes); }

void ChunkArena::AddHugePage(void* page) {
  CHECK(page != nullptr && ready_ == nullptr);
  ready_ = page;
  ++huge_regions_;
  ++ever_huge_regions_;
}

// Disables huge pages for a region before its chunks are released. Otherwise the kernel would fill
// the holes by collapsing the region into a huge page again.
void ChunkArena::SplitHugePage(Region* region) {
  if (!region->huge) return;
  (void)madvise(region->base, kRegionBytes, MADV_NOHUGEPAGE);
  region->huge = false;
  --huge_regions_;
}

size_t ChunkArena::Purge(size_t budget) {
  while (budget > 0 && NeedsPurge()) {
    const size_t chunks = std::max<size_t>(budget / kPagesAChunk, 1);
    const size_t given = GiveBack(first_dirty_, chunks) * kPagesAChunk;
    budget -= std::min(budget, given);
  }
  return budget;
}

void ChunkArena::PurgeAll() {
  while (first_dirty_ != nullptr) GiveBack(first_dirty_, kChunks);
}

// Releases chunks to the kernel and returns how many, at least one. Unmapping 512 small pages at
// once would exceed the time slice for maintenance, so even an unused region is released chunk by
// chunk. An unused huge page is released in one call.
size_t ChunkArena::GiveBack(Region* region, size_t chunks_max) {
  if (region->used == 0 && region->huge) {
    FreeRegion(region);
    return 1;
  }
  SplitHugePage(region);
  size_t given = 0;
  while (region->dirty != 0 && given < chunks_max) {
    const auto first = static_cast<uint32_t>(std::countr_zero(region->dirty));
    const auto run = std::min<size_t>(
        static_cast<uint32_t>(std::countr_one(region->dirty >> first)), chunks_max - given);
    (void)madvise(region->base + first * kChunkBytes, run * kChunkBytes, MADV_DONTNEED);
    region->dirty &= ~static_cast<uint32_t>(((uint64_t{1} << run) - 1) << first);
    given += run;
  }
  free_chunks_ -= given;
  if (region->dirty != 0) return given;
  UnlinkDirty(region);
  if (region->used == 0) FreeRegion(region);
  return given;
}

ChunkArena::Pool& ChunkArena::PoolOf(const Region& region) {
  return pools_[static_cast<size_t>(region.use)];
}

void ChunkArena::Link(Region* region) {
  Pool& pool = PoolOf(*region);
  const uint32_t count = region->count();
  region->previous = nullptr;
  region->next = pool.by_used[count];
  if (region->next != nullptr) region->next->previous = region;
  pool.by_used[count] = region;
  pool.any |= uint64_t{1} << count;
}

void ChunkArena::Unlink(Region* region) {
  Pool& pool = PoolOf(*region);
  const uint32_t count = region->count();
  if (region->previous != nullptr)
    region->previous->next = region->next;
  else
    pool.by_used[count] = region->next;
  if (region->next != nullptr) region->next->previous = region->previous;
  if (pool.by_used[count] == nullptr) pool.any &= ~(uint64_t{1} << count);
}

void ChunkArena::LinkDirty(Region* region) {
  region->previous_dirty = last_dirty_;
  region->next_dirty = nullptr;
  (last_dirty_ != nullptr ? last_dirty_->next_dirty : first_dirty_) = region;
  last_dirty_ = region;
}

void ChunkArena::UnlinkDirty(Region* region) {
  Region* const previous = region->previous_dirty;
  Region* const next = region->next_dirty;
  (previous != nullptr ? previous->next_dirty : first_dirty_) = next;
  (next != nullptr ? next->previous_dirty : last_dirty_) = previous;
}

}  // namespace cloakroom
