#pragma once

#include <bit>
#include <cstdint>
#include <cstring>

#if defined(__SSE2__)
#include <emmintrin.h>
#endif

#include "store/table/entry.h"
#include "store/table/slab_heap.h"

namespace cloakroom {

/// The 48-bit content of a place (one cell of a bucket or stash): a 4-byte-aligned block address,
/// with the BlockKind in bit 0 and the displaced flag in bit 1.
using PlaceWord = uint64_t;

inline constexpr PlaceWord kDisplaced = 2;
/// A flag for Segment::Put, outside the 48 bits: a split will move the entry to the upper half.
inline constexpr PlaceWord kUpper = uint64_t{1} << 63;

[[nodiscard]] inline PlaceWord MakePlaceWord(const void* block, BlockKind kind) {
  return reinterpret_cast<uint64_t>(block) | static_cast<uint64_t>(kind);
}
[[nodiscard]] inline Entry* EntryOf(PlaceWord word) {
  return reinterpret_cast<Entry*>(word & ~PlaceWord{3});
}
[[nodiscard]] inline BlockKind KindOf(PlaceWord word) { return static_cast<BlockKind>(word & 1); }

/// A leaf of the index: n cache-line buckets (n = 8, 16, 32 or 64), one stash per 16 buckets, and a
/// header. This class is a small handle, passed by value. SegmentIndex owns the memory.
///
///   bucket   tag x 9 | over | pointer x 9           64 bytes, n of them
///   stash    tag x 24 | home x 24 | pointer x 24    192 bytes, n/16 of them, at least one
///   header                                          32 bytes
///   upper    1 bit per place                        12 to 84 bytes
///
/// An entry is in its home bucket, in the next bucket (displaced), or in the stash. The home
/// bucket's `over` byte counts its displaced (low four bits) and stashed (high four bits) entries,
/// so most misses read one cache line. Tag 0 marks an empty place. With random keys, a 64-bucket
/// segment overflows at about 91% of its 672 places.
///
/// `upper` records for each place whether a split moves its entry to the upper half. That depends
/// on the key, which is stored elsewhere, so it is precomputed to spare a split hundreds of key
/// reads. It is valid for all entries whose home is below Header::sorted.
class Segment {
 public:
  static constexpr uint32_t kBucketPlaces = 9;
  static constexpr uint32_t kStashPlaces = 24;  // so that 13 segments fit 64 KiB: see SegmentPool
  static constexpr uint32_t kBucketsAStash = 16;
  static constexpr uint32_t kBucketsMax = 64;
  static constexpr uint32_t kBucketsMin = 8;
  static constexpr uint32_t kPlacesMax =
      kBucketsMax * kBucketPlaces + kBucketsMax / kBucketsAStash * kStashPlaces;

  struct Header {
    uint64_t prefix;  // the first prefix of its range
    uint64_t next;    // the next segment of an overflow chain, or 0; see SegmentIndex
    uint32_t index;   // its index in SegmentIndex::segments()
    uint16_t count;   // entries
    uint8_t depth;    // number of prefix bits that its entries share
    bool queued : 1;  // is a candidate for merging
    bool pooled : 1;  // its memory belongs to the SegmentPool
    uint8_t sorted;   // `upper` is valid for home buckets below this
  };

  enum class Where : uint8_t { kLocal, kNeighbour, kStash };
  /// Pointers to one place's tag and word. `tag` is nullptr for "not found".
  struct Place {
    uint8_t* tag = nullptr;
    uint8_t* word = nullptr;
    Where where = Where::kLocal;

    explicit operator bool() const { return tag != nullptr; }
    [[nodiscard]] PlaceWord Load() const { return LoadWord(word); }
    void Store(PlaceWord value) const { StoreWord(word, value); }
  };

  Segment() = default;
  Segment(uint8_t* memory, uint32_t mask) : base_(memory), mask_(mask) {}

  [[nodiscard]] static constexpr uint32_t Bytes(uint32_t buckets) {
    return (UpperOffset(buckets) + (Places(buckets) + 7) / 8 + 63) / 64 * 64;
  }

  [[nodiscard]] uint8_t* memory() const { return base_; }
  [[nodiscard]] uint32_t mask() const { return mask_; }
  [[nodiscard]] uint32_t buckets() const { return mask_ + 1; }
  [[nodiscard]] uint32_t places() const { return Places(buckets()); }
  [[nodiscard]] Header& header() const {
    return *reinterpret_cast<Header*>(base_ + HeaderOffset(buckets()));
  }
  [[nodiscard]] const uint8_t* Line(uint32_t bucket) const { return base_ + size_t{bucket} * 64; }

  /// Calls `wanted(Entry*)` for each candidate with this home and tag, until it returns true. False
  /// candidates are rare. `home` is Position::Bucket() & mask().
  template <typename Wanted>
  Place Search(uint32_t home, uint8_t tag, Wanted wanted) const {
    uint8_t* line = Bucket(home);
    if (const Place at = SearchBucket(line, tag, wanted)) return at;
    const uint8_t over = line[kOver];
    if (over == 0) [[likely]]
      return {};
    return SearchDisplaced(home, over, tag, wanted);
  }

  /// Adds an entry, possibly moving one other entry. Returns false if the segment must grow or
  /// split first. `word` may have kUpper set, but not kDisplaced.
  bool Put(uint32_t home, uint8_t tag, PlaceWord word);

  /// Empties a place that Search has returned for `home`.
  void Remove(const Place& place, uint32_t home);

  /// Calls visit(const Place&) for each entry whose home is `home`.
  template <typename Visit>
  void ForHome(uint32_t home, Visit visit) const {
    ForBucket(home, Where::kLocal, visit);
    const uint8_t over = Bucket(home)[kOver];
    if (over & 15) ForBucket((home + 1) & mask_, Where::kNeighbour, visit);
    if (over >> 4) {
      uint8_t* stash = Stash(home);
      for (uint32_t i = 0; i < kStashPlaces; ++i)
        if (stash[i] != 0 && stash[kStashPlaces + i] == home)
          visit(Place{stash + i, StashWord(stash, i), Where::kStash});
    }
  }

  /// Whether the entry of `place` will go to the upper half. See Header::sorted.
  [[nodiscard]] bool IsUpper(const Place& place) const { return IsUpper(NumberOf(place)); }
  void SetUpper(const Place& place, bool upper) const { SetUpper(NumberOf(place), upper); }

  /// Calls visit(const Place&, home) for each entry. `visit` may remove the place that it gets.
  template <typename Visit>
  void ForAll(Visit visit) const {
    for (uint32_t bucket = 0; bucket < buckets(); ++bucket) {
      uint8_t* line = Bucket(bucket);
      for (uint32_t i = 0; i < kBucketPlaces; ++i) {
        if (line[i] == 0) continue;
        const bool displaced = (LoadWord(BucketWord(line, i)) & kDisplaced) != 0;
        visit(Place{line + i, BucketWord(line, i), displaced ? Where::kNeighbour : Where::kLocal},
              displaced ? (bucket + mask_) & mask_ : bucket);
      }
    }
    for (uint32_t first = 0; first < buckets(); first += kBucketsAStash) {
      uint8_t* stash = Stash(first);
      for (uint32_t i = 0; i < kStashPlaces; ++i)
        if (stash[i] != 0)
          visit(Place{stash + i, StashWord(stash, i), Where::kStash},
                uint32_t{stash[kStashPlaces + i]});
    }
  }

  /// Returns place `number` < places() and sets `home` to its entry's home bucket. Returns a null
  /// Place if it is empty.
  [[nodiscard]] Place PlaceAt(uint32_t number, uint32_t& home) const;

  /// Moves the entry of `place` to the same place of `other`, which has the same size.
  void MoveAcross(const Place& place, uint32_t home, Segment other) const;

  /// Moves displaced and stashed entries to their home buckets where these have a free place.
  void BringHome() const;

  static PlaceWord LoadWord(const uint8_t* at) {
    uint64_t word = 0;
    std::memcpy(&word, at - 2, 8);
    return word >> 16;
  }
  static void StoreWord(uint8_t* at, PlaceWord word) { std::memcpy(at, &word, 6); }

 private:
  static constexpr uint32_t kOver = kBucketPlaces;  // the byte after the tags
  static constexpr uint32_t kStashBytes = kStashPlaces * 8;

  [[nodiscard]] uint8_t* Bucket(uint32_t bucket) const { return base_ + size_t{bucket} * 64; }
  [[nodiscard]] static constexpr uint32_t Stashes(uint32_t buckets) {
    return (buckets + kBucketsAStash - 1) / kBucketsAStash;
  }
  [[nodiscard]] static constexpr uint32_t Places(uint32_t buckets) {
    return buckets * kBucketPlaces + Stashes(buckets) * kStashPlaces;
  }
  [[nodiscard]] static constexpr uint32_t UpperOffset(uint32_t buckets) {
    return HeaderOffset(buckets) + uint32_t{sizeof(Header)};
  }
  [[nodiscard]] static constexpr uint32_t HeaderOffset(uint32_t buckets) {
    return buckets * 64 + Stashes(buckets) * kStashBytes;
  }
  [[nodiscard]] uint8_t* Stash(uint32_t home) const {
    return base_ + size_t{buckets()} * 64 + size_t{home / kBucketsAStash} * kStashBytes;
  }
  static uint8_t* BucketWord(uint8_t* line, uint32_t i) { return line + 10 + size_t{i} * 6; }
  static uint8_t* StashWord(uint8_t* stash, uint32_t i) {
    return stash + kStashPlaces * 2 + size_t{i} * 6;
  }

  /// Bit i is set where place i of a bucket or stash has `tag`.
  static uint32_t MatchBucket(const uint8_t* line, uint8_t tag) {
#if defined(__SSE2__)
    const __m128i tags = _mm_load_si128(reinterpret_cast<const __m128i*>(line));
    const __m128i same = _mm_cmpeq_epi8(tags, _mm_set1_epi8(static_cast<char>(tag)));
    return static_cast<uint32_t>(_mm_movemask_epi8(same)) & ((1U << kBucketPlaces) - 1);
#else
    uint32_t found = 0;
    for (uint32_t i = 0; i < kBucketPlaces; ++i) found |= uint32_t{line[i] == tag} << i;
    return found;
#endif
  }
  static uint32_t MatchStash(const uint8_t* stash, uint8_t tag) {
    uint32_t found = 0;
#if defined(__SSE2__)
    const __m128i wanted = _mm_set1_epi8(static_cast<char>(tag));
    const auto* tags = reinterpret_cast<const __m128i*>(stash);
    const auto low = _mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128(tags), wanted));
    const auto high = _mm_movemask_epi8(_mm_cmpeq_epi8(_mm_loadu_si128(tags + 1), wanted));
    found = static_cast<uint32_t>(low) | static_cast<uint32_t>(high) << 16;
    found &= (1U << kStashPlaces) - 1;
#else
    for (uint32_t i = 0; i < kStashPlaces; ++i) found |= uint32_t{stash[i] == tag} << i;
#endif
    return found;
  }

  template <typename Wanted>
  static Place SearchBucket(uint8_t* line, uint8_t tag, Wanted wanted) {
    for (uint32_t found = MatchBucket(line, tag); found != 0; found &= found - 1) {
      uint8_t* at = BucketWord(line, static_cast<uint32_t>(std::countr_zero(found)));
      if (wanted(EntryOf(LoadWord(at)))) {
        const bool displaced = (LoadWord(at) & kDisplaced) != 0;
        return {line + std::countr_zero(found), at, displaced ? Where::kNeighbour : Where::kLocal};
      }
    }
    return {};
  }

  template <typename Wanted>
  Place SearchDisplaced(uint32_t home, uint8_t over, uint8_t tag, Wanted wanted) const {
    if (over & 15)
      if (const Place at = SearchBucket(Bucket((home + 1) & mask_), tag, wanted)) return at;
    if (over >> 4) {
      uint8_t* stash = Stash(home);
      for (uint32_t found = MatchStash(stash, tag); found != 0; found &= found - 1) {
        const auto i = static_cast<uint32_t>(std::countr_zero(found));
        if (stash[kStashPlaces + i] == home && wanted(EntryOf(LoadWord(StashWord(stash, i)))))
          return {stash + i, StashWord(stash, i), Where::kStash};
      }
    }
    return {};
  }

  /// Visits either the bucket's own entries (kLocal) or those displaced into it (kNeighbour).
  template <typename Visit>
  void ForBucket(uint32_t bucket, Where where, Visit visit) const {
    uint8_t* line = Bucket(bucket);
    for (uint32_t i = 0; i < kBucketPlaces; ++i) {
      if (line[i] == 0) continue;
      const PlaceWord word = LoadWord(BucketWord(line, i));
      if (((word & kDisplaced) != 0) == (where == Where::kNeighbour))
        visit(Place{line + i, BucketWord(line, i), where});
    }
  }

  /// The number of a place. Places are counted bucket by bucket, then stash by stash.
  [[nodiscard]] uint32_t NumberOf(const Place& place) const;
  [[nodiscard]] bool IsUpper(uint32_t number) const {
    return ((base_[UpperOffset(buckets()) + number / 8] >> (number % 8)) & 1) != 0;
  }
  void SetUpper(uint32_t number, bool upper) const {
    uint8_t& bits = base_[UpperOffset(buckets()) + number / 8];
    const auto bit = static_cast<uint8_t>(1U << (number % 8));
    bits = static_cast<uint8_t>(upper ? bits | bit : bits & ~bit);
  }
  /// The word of a place, in the form that Put expects.
  [[nodiscard]] PlaceWord Take(const Place& place) const {
    return place.Load() | (IsUpper(place) ? kUpper : 0);
  }
  void Store(const Place& place, uint8_t tag, PlaceWord word) const;

  bool PutInBucket(uint32_t bucket, uint8_t tag, PlaceWord word) const;
  bool PutInStash(uint32_t home, uint8_t tag, PlaceWord word) const;
  [[nodiscard]] bool EnsureCapacity(uint32_t bucket) const;

  uint8_t* base_ = nullptr;
  uint32_t mask_ = 0;
};

static_assert(sizeof(Segment::Header) == 32);

}  // namespace cloakroom
