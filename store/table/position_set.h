#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/base/position.h"

namespace cloakroom {

/// An insert-only set of positions. It is split into parts that grow independently, to avoid long
/// rehash pauses. Uses about 16 to 32 bytes per position, and nothing when empty.
class PositionSet {
 public:
  /// Returns false if `position` was already present. O(1), unless it rehashes a part (1/4096 of
  /// the set).
  bool Insert(const Position& position);
  [[nodiscard]] bool Contains(const Position& position) const;
  /// Prefetches what Contains will read.
  void Prefetch(const Position& position) const;
  [[nodiscard]] size_t size() const { return size_; }
  /// An estimate.
  [[nodiscard]] size_t memory_bytes() const { return size_ * kBytesEach; }

 private:
  struct Part {
    std::vector<Position> places;  // open addressing; a power of two, at most three quarters full
    size_t used = 0;
  };
  static constexpr size_t kBytesEach = 24;
  static constexpr uint16_t kFree = 0xFFFF;  // marks a free place; no slot has this number

  [[nodiscard]] static uint64_t Mix(const Position& position);
  [[nodiscard]] static size_t Seek(const Part& part, const Position& position);
  static void Grow(Part& part);

  std::vector<Part> parts_;
  size_t size_ = 0;
};

}  // namespace cloakroom
