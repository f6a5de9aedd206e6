#pragma once

#include <cstdint>
#include <string_view>

namespace cloakroom {

/// The location of an entry in a table: its slot, then a keyed hash.
///
///   prefix (64 bits)   slot (14) | hash bits 63..14 (50)   order of the index, splits, SCAN
///   bucket             hash bits 5..0                      which of a segment's 64 buckets
///   tag                hash bits 13..6                     the one byte kept in the bucket
struct Position {
  uint16_t slot = 0;
  uint64_t hash = 0;

  [[nodiscard]] uint64_t Prefix() const { return (uint64_t{slot} << 50) | (hash >> 14); }
  [[nodiscard]] uint32_t Bucket() const { return static_cast<uint32_t>(hash & 63); }
  /// Never 0, which marks an empty place in a bucket.
  [[nodiscard]] uint8_t Tag() const {
    const auto tag = static_cast<uint8_t>(hash >> 6);
    return tag == 0 ? uint8_t{1} : tag;
  }
  friend bool operator==(const Position&, const Position&) = default;
};

/// The position of a key without a cluster slot, such as a field of a large hash or a set member.
/// The whole hash is the prefix. Bucket and tag use its lowest bits, because the keys of a segment
/// share the high bits and would otherwise all land in one bucket.
[[nodiscard]] inline Position PositionOfHash(uint64_t hash) {
  constexpr uint64_t kBucketAndTag = (uint64_t{1} << 14) - 1;
  return Position{static_cast<uint16_t>(hash >> 50), (hash << 14) | (hash & kBucketAndTag)};
}

/// A Position truncated to six bytes. It identifies an entry's bucket, and almost always the entry.
/// A truncated prefix spans several segments only in a slot with over 100 million entries.
struct BriefPosition {
  static constexpr uint32_t kPrefixBits = 32;

  uint16_t slot = 0;
  uint32_t bits = 0;  // prefix bits 49..32 (18) | bucket (6) | tag (8)

  [[nodiscard]] static BriefPosition Of(const Position& position) {
    const auto head = static_cast<uint32_t>(position.hash >> 46);
    return {position.slot, head << 14 | position.Bucket() << 8 | position.Tag()};
  }
  /// The lowest Position that truncates to this value. Prefix() returns its prefix.
  [[nodiscard]] Position First() const {
    return {slot, uint64_t{bits >> 14} << 46 | uint64_t{Tag()} << 6 | Bucket()};
  }
  [[nodiscard]] uint64_t Prefix() const {
    return (uint64_t{slot} << 50) | (uint64_t{bits >> 14} << 32);
  }
  [[nodiscard]] uint32_t Bucket() const { return (bits >> 8) & 63; }
  [[nodiscard]] uint8_t Tag() const { return static_cast<uint8_t>(bits); }
  friend bool operator==(const BriefPosition&, const BriefPosition&) = default;
  friend bool operator<(const BriefPosition& a, const BriefPosition& b) {
    return a.slot != b.slot ? a.slot < b.slot : a.bits < b.bits;
  }
};

/// A borrowed key with its position, so that a command hashes it only once.
struct KeyRef {
  std::string_view bytes;
  Position position;
};

}  // namespace cloakroom
