#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>

namespace cloakroom {

/// Memory from the kernel for the tables of the process, in chunks of 64 KiB cut from regions of 2
/// MiB. malloc would scatter such chunks. Here they lie together, so that a region can be one huge
/// page. Then a lookup in a large table costs no walk through cold page tables.
///
///   region (aligned to 2 MiB): 32 chunks, each in use, free and not given back yet, or without
///   memory
///
/// New chunks come from the fullest region that has a free one, so that other regions empty. Purge
/// gives free chunks back to the kernel in slices. A region goes back with its last chunk.
///
/// The regions of a small process have small pages. Beyond that a new region is a huge page, if one
/// is ready. The kernel can take milliseconds to make one. On a virtual machine the first access to
/// a small page can take as long. So another thread makes and touches huge pages ahead
/// (AddHugePage), and growth waits for neither. If none is ready in time, a region has small pages.
///
/// The process has one arena, like malloc. It is not thread-safe.
class ChunkArena {
 public:
  static constexpr size_t kChunkBytes = 64 << 10;
  static constexpr size_t kRegionBytes = 2 << 20;
  /// A process with at most this many regions is small. The spare huge page and the unused rest of
  /// another would be more than a twelfth of its memory.
  static constexpr size_t kSmallRegions = 24;

  /// Chunks that are cut up further (kCut) have regions of their own, which are never huge pages,
  /// because the parts of their chunks are freed one by one.
  enum class Use : uint8_t { kWhole, kCut };

  static ChunkArena& Get();

  ChunkArena();
  ~ChunkArena();
  ChunkArena(const ChunkArena&) = delete;
  ChunkArena& operator=(const ChunkArena&) = delete;

  /// Allocates a chunk, aligned to its size. Its contents are undefined. Aborts the process if
  /// there is no memory. O(1), except when it makes a region.
  [[nodiscard]] void* Allocate(Use use);
  void Free(void* chunk);

  /// Gives free chunks back to the kernel while they are more than a small share. Takes about
  /// `budget` pages of 4 KiB. Returns what is left of `budget`.
  size_t Purge(size_t budget);
  [[nodiscard]] bool NeedsPurge() const { return free_chunks_ > FreeChunksMax(); }
  /// Gives all free chunks back at once.
  void PurgeAll();

  /// Whether the caller should make a huge page for the next region. O(1).
  [[nodiscard]] bool WantsHugePage() const {
    return ready_ == nullptr && whole_regions_ >= kSmallRegions &&
           ever_huge_regions_ < ever_huge_max_;
  }
  /// Takes over a page that MapForHugePage has made and the caller has touched.
  void AddHugePage(void* page);
  /// Sets a function that is called if WantsHugePage is true when a region is needed. It is called
  /// before the region is made, to add a page that is ready by now. It is called again after that,
  /// to have the next page made.
  void OnWantsHugePage(std::function<void()> callback) {
    on_wants_huge_page_ = std::move(callback);
  }
  /// Address space for one region, aligned, for which the kernel will choose a huge page. nullptr:
  /// there is none.
  [[nodiscard]] static void* MapForHugePage();
  /// Frees a page from MapForHugePage that was not added.
  static void UnmapHugePage(void* page);

  /// Sets how many mappings a process may have (vm.max_map_count). A region that is or was a huge
  /// page is a mapping of its own, and splits that of its neighbours. So at most a third of the
  /// mappings go to such regions.
  void set_mappings_max(size_t mappings) { ever_huge_max_ = mappings / 3; }
  /// How many regions are huge pages, including the one that is ready.
  [[nodiscard]] size_t huge_regions() const { return huge_regions_; }

  /// Bytes of chunks in use.
  [[nodiscard]] size_t used_bytes() const { return used_chunks_ * kChunkBytes; }
  /// Bytes of chunks that were freed and are not given back yet.
  [[nodiscard]] size_t free_bytes() const { return free_chunks_ * kChunkBytes; }
  /// The owner of cut chunks reports here how many of their bytes become free, or are used again.
  void AddFreeParts(size_t bytes) { free_part_bytes_ += bytes; }
  void TakeFreeParts(size_t bytes) { free_part_bytes_ -= bytes; }
  /// Bytes in use, without free parts, that malloc does not count. 0 in builds with
  /// AddressSanitizer.
  [[nodiscard]] size_t used_bytes_beside_malloc() const;

 private:
  static constexpr uint32_t kChunks = kRegionBytes / kChunkBytes;
  static constexpr size_t kMappingsMax = 65530;                       // the default of Linux
  static constexpr uint64_t kNotFull = (uint64_t{1} << kChunks) - 1;  // of Pool::any

  struct Region;
  /// Regions by how many of their chunks are in use.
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
  Region* first_dirty_ = nullptr;  // regions with free chunks to give back, the oldest first
  Region* last_dirty_ = nullptr;
  void* ready_ = nullptr;  // a huge page for the next region
  std::function<void()> on_wants_huge_page_;
  size_t whole_regions_ = 0;
  size_t huge_regions_ = 0;       // including the one that is ready
  size_t ever_huge_regions_ = 0;  // those that are or were huge pages
  size_t ever_huge_max_ = kMappingsMax / 3;
  size_t used_chunks_ = 0;
  size_t free_chunks_ = 0;
  size_t free_part_bytes_ = 0;  // of chunks in use
};

}  // namespace cloakroom
