#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "store/op/write_batch.h"
#include "store/operations/data/key.h"

namespace cloakroom {

/// A bitmap is a string. Bit 0 is the highest bit of its first byte, and all bits beyond its end
/// are 0.

/// The bits in [begin, end).
struct BitRange {
  uint64_t begin = 0;
  uint64_t end = 0;
};

/// The bits of the units `first` to `last` (inclusive) of `value`. Negative indexes count from
/// the end: -1 is the last unit. Indexes outside the string are clamped.
///   unit_bits  1 or 8
[[nodiscard]] BitRange BitsBetween(std::string_view value, int64_t first, int64_t last,
                                   int unit_bits);

[[nodiscard]] bool BitAt(std::string_view value, uint64_t offset);

/// How many bits of `range` are set. The range lies inside `value`. O(its length).
[[nodiscard]] uint64_t CountBits(std::string_view value, BitRange range);

/// The first bit of `range` that equals `bit`. The range lies inside `value`. O(its length).
[[nodiscard]] std::optional<uint64_t> FindBit(std::string_view value, BitRange range, bool bit);

/// How bitmaps are combined. A bit of the result is set if it is set ...
enum class BitOperation : uint8_t {
  kAnd,            // in all
  kOr,             // in any
  kXor,            // in an odd number
  kNot,            // not in the only one
  kOnlyFirst,      // in the first, and in no other
  kOnlyOthers,     // in another, and not in the first
  kFirstAndOther,  // in the first, and in another
  kOne,            // in exactly one
};

/// Combines `values`, of which there is at least one. The result is as long as the longest.
[[nodiscard]] std::string CombineBits(BitOperation operation,
                                      std::span<const std::string_view> values);

/// Replaces an entry of any type with the bitmap `bits`. Empty `bits` delete the key.
void StoreBits(const LocatedKey& at, std::string_view bits, WriteBatch& batch);

}  // namespace cloakroom
