#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>

namespace cloakroom {

/// Allocates memory for tables in 64 KiB chunks, carved from aligned 2 MiB regions. Unlike malloc,
/// it keeps chunks contiguous, so a region can be one huge page and lookups avoid TLB misses.
///
/// Each of a region's 32 chunks is in use, free but still resident, or not backed by memory. New
/// chunks come from the fullest region that has a free one, so that other regions drain. Purge
/// returns free chunks to the kernel incrementally. A region is unmapped with its last chunk.
///
/// A small process uses only small pages. In a larger one, a new region is a huge page if one is
/// ready. Creating a huge page can take milliseconds, as can the first access to a small page on a
/// virtual machine. Another thread therefore prefaults huge pages (AddHugePage).
///
/// There is one arena per process. Not thread-safe.
class ChunkArena {
 public:
  static constexpr size_t kChunkBytes = 64 << 10;
  static constexpr size_t kRegionBytes = 2 << 20;
  /// A process with at most this many regions uses no huge pages. The spare huge page and the
  /// unused part of another would exceed a twelfth of its memory.
  static constexpr size_t kSmallRegions = 24;

  /// Chunks that the caller subdivides (kCut) have separate regions. These are never huge pages,
  /// because the parts are freed individually.
  enum class Use : uint8_t { kWhole, kCut };

  static ChunkArena& Get();

  ChunkArena();
  ~ChunkArena();
  ChunkArena(const ChunkArena&) = delete;
  ChunkArena& operator=(const ChunkArena&) = delete;

  /// Allocates an uninitialized chunk, aligned to its size. Aborts if out of memory. O(1), unless
  /// it maps a new region.
  [[nodiscard]] void* Allocate(Use use);
  void Free(void* chunk);

  /// Returns about `budget` 4 KiB pages to the kernel, as long as free chunks exceed a small
  /// reserve. Returns the unused budget.
  size_t Purge(size_t budget);
  [[nodiscard]] bool NeedsPurge() const { return free_chunks_ > FreeChunksMax(); }
  void PurgeAll();

  /// Whether the caller should prepare a huge page for the next region. O(1).
  [[nodiscard]] bool WantsHugePage() const {
    return ready_ == nullptr && whole_regions_ >= kSmallRegions &&
           ever_huge_regions_ < ever_huge_max_;
  }
  /// Takes ownership of a page from MapForHugePage, which the caller has prefaulted.
  void AddHugePage(void* page);
  /// When a region is needed and WantsHugePage is true, `callback` runs twice: before the region is
  /// created, to add a finished page, and afterwards, to start preparing the next one.
  void OnWantsHugePage(std::function<void()> callback) {
    on_wants_huge_page_ = std::move(callback);
  }
  /// Maps one aligned region that the kernel should back with a huge page. nullptr on failure.
  [[nodiscard]] static void* MapForHugePage();
  /// Frees a page from MapForHugePage that was not added.
  static void UnmapHugePage(void* page);

  /// Sets the limit on memory mappings (vm.max_map_count). A region that is or was a huge page is a
  /// separate mapping and splits its neighbours', so such regions get at most a third of the limit.
  void set_mappings_max(size_t mappings) { ever_huge_max_ = mappings / 3; }
  /// The number of huge-page regions, including the spare one.
  [[nodiscard]] size_t huge_regions() const { return huge_regions_; }

  [[nodiscard]] size_t used_bytes() const { return used_chunks_ * kChunkBytes; }
  /// Bytes in freed chunks that have not been returned to the kernel yet.
  [[nodiscard]] size_t free_bytes() const { return free_chunks_ * kChunkBytes; }
  /// Called by the owner of kCut chunks when parts of them are freed or reused.
  void AddFreeParts(size_t bytes) { free_part_bytes_ += bytes; }
  void TakeFreeParts(size_t bytes) { free_part_bytes_ -= bytes; }
  /// Bytes in use that malloc does not count, excluding free parts. 0 with AddressSanitizer.
  [[nodiscard]] size_t used_bytes_beside_malloc() const;

 private:
  static constexpr uint32_t kChunks = kRegionBytes / kChunkBytes;
  static constexpr size_t kMappingsMax = 65530;                       // Linux's default
  static constexpr uint64_t kNotFull = (uint64_t{1} << kChunks) - 1;  // mask for Pool::any

  struct Region;
  /// Regions, grouped by their number of used chunks.
  struct Pool {
    std::array<Region*, kChunks + 1> by_used{};
    uint64_t any = 0;  // bit n is set if by_used[n] has a region
  };

  [[nodiscard]] size_t FreeChunksMax() const { return 8 + used_chunks_ / 128; }
  [[nodiscard]] Pool& PoolOf(const Region& region);
  [[nodiscard]] Region* NewRegion(Use use);
  void AskForHugePage();
  void FreeRegion(Region* region);
  void Link(Region* region);
  void Unlink(Region* region);
  void LinkDirty(Region* region);
  void UnlinkDirty(Region* region);
  size_t GiveBack(Region* region, size_t chunks_max);
  void SplitHugePage(Region* region);

  std::array<Pool, 2> pools_;
  std::unordered_map<uintptr_t, std::unique_ptr<Region>> regions_;  // by address
  Region* first_dirty_ = nullptr;  // regions with free chunks to purge, oldest first
  Region* last_dirty_ = nullptr;
  void* ready_ = nullptr;  // a huge page for the next region
  std::function<void()> on_wants_huge_page_;
  size_t whole_regions_ = 0;
  size_t huge_regions_ = 0;       // including ready_
  size_t ever_huge_regions_ = 0;  // regions that are or were huge pages
  size_t ever_huge_max_ = kMappingsMax / 3;
  size_t used_chunks_ = 0;
  size_t free_chunks_ = 0;
  size_t free_part_bytes_ = 0;  // inside used chunks
};

}  // namespace cloakroom
