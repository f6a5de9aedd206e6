#pragma once

#include <bit>
#include <cstdint>

#include "store/base/position.h"
#include "store/table/entry.h"
#include "store/table/segment.h"
#include "store/table/segment_index.h"

namespace cloakroom {

/// The prefixes that share their first `depth` bits with `start`, whose other bits are zero.
struct PrefixRange {
  uint64_t start = 0;
  uint32_t depth = 0;

  [[nodiscard]] bool Holds(uint64_t prefix) const { return RangeStart(prefix, depth) == start; }
  /// The first prefix after the range (`start`, `depth`), or 0 if it is the last range.
  [[nodiscard]] static uint64_t After(uint64_t start, uint32_t depth) {
    return depth == 0 ? 0 : start + (depth == 64 ? 1 : uint64_t{1} << (64 - depth));
  }
  /// The smallest depth at which a range can begin at `start`.
  [[nodiscard]] static uint32_t DepthOfStart(uint64_t start) {
    return start == 0 ? 0 : 64 - static_cast<uint32_t>(std::countr_zero(start));
  }
};

/// The number of logical home buckets per segment for SCAN and captures, whatever its real size.
inline constexpr uint32_t kHomeBuckets = 64;

/// Visits the entries of one home bucket that are in `range`, in the segment `word` and its
/// overflow chain. Returns the count.
template <typename Visit>
uint32_t VisitHomeBucket(const SegmentIndex& index, IndexWord word, const PrefixRange& range,
                         uint32_t bucket, Visit visit) {
  uint32_t visited = 0;
  const uint32_t depth = word.depth();
  for (; word.bits != 0; word.bits = word.segment().header().next) {
    const Segment segment = word.segment();
    const bool is_shared = depth < range.depth || segment.buckets() < kHomeBuckets;
    segment.ForHome(bucket & segment.mask(), [&](const Segment::Place& place) {
      Entry* const entry = EntryOf(place.Load());
      if (is_shared) {
        const Position at = index.locator()(*entry);
        if (at.Bucket() != bucket || !range.Holds(at.Prefix())) return;
      }
      visit(*entry);
      ++visited;
    });
  }
  return visited;
}

}  // namespace cloakroom
