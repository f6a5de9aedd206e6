#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "store/table/segment.h"

namespace cloakroom {

/// Allocates the full-sized segments of one index, 13 per 64 KiB chunk, so that they are on huge
/// pages. The first few segments, and all smaller ones, come from malloc.
///
///   chunk   | head (24) | ... | segment 0 | segment 1 | ... | segment 12 |
///
/// A segment's chunk is found from its address. The chunk's head tracks which places are in use.
class SegmentPool {
 public:
  static constexpr size_t kSegmentBytes = Segment::Bytes(Segment::kBucketsMax);

  SegmentPool() = default;
  ~SegmentPool();
  SegmentPool(const SegmentPool&) = delete;
  SegmentPool& operator=(const SegmentPool&) = delete;

  /// Allocates kSegmentBytes, aligned to 64, from the fullest chunk that has a free place. O(1).
  [[nodiscard]] uint8_t* Allocate();
  void Free(uint8_t* segment);

  /// Whether more than a tenth of all places are free, and enough of them to empty a chunk.
  [[nodiscard]] bool Sparse() const {
    const size_t free = chunks_ * kPlaces - live_;
    return free > 2 * kPlaces && free * 10 > chunks_ * kPlaces;
  }
  /// Returns a segment in the emptiest chunk, for the caller to reallocate, copy and free.
  /// Precondition: Sparse().
  [[nodiscard]] uint8_t* NextToMove() const;

  [[nodiscard]] size_t bytes() const;

 private:
  static constexpr uint32_t kPlaces = 13;

  struct Chunk;
  static Chunk* ChunkOf(uint8_t* segment);
  void Link(Chunk* chunk);
  void Unlink(Chunk* chunk);

  std::array<Chunk*, kPlaces + 1> by_used_{};
  size_t chunks_ = 0;
  size_t live_ = 0;
};

}  // namespace cloakroom
