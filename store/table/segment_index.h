#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "store/base/position.h"
#include "store/table/entry.h"
#include "store/table/segment.h"
#include "store/table/segment_pool.h"

namespace cloakroom {

/// Computes the position of an entry's key.
struct Locator {
  Position (*locate)(const void* context, std::string_view key) = nullptr;
  const void* context = nullptr;

  Position operator()(const Entry& entry) const { return locate(context, entry.key()); }
};

/// A directory entry, which covers all prefixes that map to it.
///   bits 0-5    segment: its bucket mask
///   bits 6-47   address of the segment (a directory's address starts at bit 4)
///   bits 48-55  segment or empty range: its depth, the number of prefix bits its entries share
///               directory: the number of prefix bits that index it
///   bits 56-57  kind
///   bit  58     the segment has an overflow chain
struct IndexWord {
  enum Kind : uint64_t { kEmpty = 0, kSegment = 1, kDirectory = 2 };
  uint64_t bits = 0;

  static IndexWord Empty(uint32_t depth) { return {uint64_t{depth} << 48}; }
  static IndexWord Of(Segment segment, uint32_t depth) {
    return {reinterpret_cast<uint64_t>(segment.memory()) | segment.mask() | uint64_t{depth} << 48 |
            uint64_t{kSegment} << 56};
  }
  static IndexWord Directory(const void* node, uint32_t index_bits) {
    return {reinterpret_cast<uint64_t>(node) | uint64_t{index_bits} << 48 |
            uint64_t{kDirectory} << 56};
  }
  [[nodiscard]] Kind kind() const { return static_cast<Kind>((bits >> 56) & 3); }
  [[nodiscard]] bool IsSegment() const { return kind() == kSegment; }
  [[nodiscard]] bool IsDirectory() const { return kind() == kDirectory; }
  [[nodiscard]] bool IsEmpty() const { return kind() == kEmpty; }
  [[nodiscard]] bool chained() const { return (bits >> 58) & 1; }
  [[nodiscard]] IndexWord Chained() const { return {bits | uint64_t{1} << 58}; }
  /// The number of prefix bits that all covered entries share. Precondition: !IsDirectory().
  [[nodiscard]] uint32_t depth() const { return (bits >> 48) & 255; }
  /// The number of prefix bits that index the directory. Precondition: IsDirectory().
  [[nodiscard]] uint32_t index_bits() const { return (bits >> 48) & 255; }
  [[nodiscard]] Segment segment() const {
    return {reinterpret_cast<uint8_t*>(bits & 0xFFFF'FFFF'FFC0ULL),
            static_cast<uint32_t>(bits & 63)};
  }
  [[nodiscard]] uint64_t* node() const {
    return reinterpret_cast<uint64_t*>(bits & 0xFFFF'FFFF'FFF0ULL);
  }
};

/// The lowest prefix that shares its first `depth` bits with `prefix`.
[[nodiscard]] uint64_t RangeStart(uint64_t prefix, uint32_t depth);

/// A sequence of IndexWords that grows in fixed-size pieces. Doubling a vector would touch hundreds
/// of kilobytes of new memory at once.
class IndexWordList {
 public:
  [[nodiscard]] bool empty() const { return pieces_.empty(); }
  [[nodiscard]] size_t size() const {
    return empty() ? 0 : (pieces_.size() - 1) * kPiece + pieces_.back().size();
  }
  [[nodiscard]] IndexWord& operator[](size_t i) { return pieces_[i / kPiece][i % kPiece]; }
  [[nodiscard]] IndexWord operator[](size_t i) const { return pieces_[i / kPiece][i % kPiece]; }
  [[nodiscard]] IndexWord back() const { return pieces_.back().back(); }
  void push_back(IndexWord word) {
    if (empty() || pieces_.back().size() == kPiece) {
      pieces_.emplace_back();
      if (pieces_.size() > 1) pieces_.back().reserve(kPiece);  // the first may stay small
    }
    pieces_.back().push_back(word);
  }
  void pop_back() {
    pieces_.back().pop_back();
    if (pieces_.back().empty()) pieces_.pop_back();
  }
  template <typename Visit>
  void ForEach(Visit visit) const {
    for (const Piece& piece : pieces_)
      for (const IndexWord word : piece) visit(word);
  }
  [[nodiscard]] size_t bytes() const {
    size_t words = 0;
    for (const Piece& piece : pieces_) words += piece.capacity();
    return pieces_.capacity() * sizeof(Piece) + words * sizeof(IndexWord);
  }

 private:
  using Piece = std::vector<IndexWord>;
  static constexpr size_t kPiece = 512;
  std::vector<Piece> pieces_;  // all full but the last, which is never empty
};

/// The hash index: extendible hashing on Position::Prefix(). The root directory uses up to 14
/// prefix bits (the slot), or up to 17 if most slots are large. A slot that outgrows a segment gets
/// its own subdirectories of up to 10 bits each, so a hot slot does not inflate the others. The
/// Table owns the entries.
///
/// The prefix selects the segment, and the bucket and tag select the place within it:
///
///   root (by slot)    directory of a hot slot     segment: 8 to 64 buckets of a cache line
///    +------+                        +------+       +---------+-------+------------+
///    | word |-- shared by slots ------------------> | 9 tags  | over  | 9 pointers |  bucket
///    | word |-- one slot, many ----> | word |-----> +---------+-------+------------+
///    | word |-> (nothing)            | word |-> ... | 24 tags | homes | pointers   |  stash of 16
///    +------+                        +------+       +---------+-------+------------+  buckets
///   pointer (6 bytes)  address | displaced (1 bit) | from malloc or on a page (1 bit)
class SegmentIndex {
 public:
  /// The root doubles freely up to `root_bits_usual` index bits. Only tests change the default.
  explicit SegmentIndex(const Locator& locator, uint32_t root_bits_usual = 14)
      : locator_(locator), root_bits_usual_(root_bits_usual) {}
  ~SegmentIndex();
  SegmentIndex(const SegmentIndex&) = delete;
  SegmentIndex& operator=(const SegmentIndex&) = delete;

  /// The directory word for `prefix`: a segment or an empty range, never a directory. O(1).
  [[nodiscard]] IndexWord Lookup(uint64_t prefix) const {
    IndexWord word{root_[(prefix >> 1) >> (63 - root_bits_)]};
    if (word.IsDirectory()) {
      uint32_t depth = root_bits_;
      do {
        const uint32_t index_bits = word.index_bits();
        word.bits = word.node()[1 + ((prefix << depth) >> (64 - index_bits))];
        depth += index_bits;
      } while (word.IsDirectory());
    }
    return word;
  }

  /// Calls `wanted(Entry*)` for each entry that may be at `position`, until it returns true.
  template <typename Wanted>
  Segment::Place Search(const Position& position, Wanted wanted) const {
    const IndexWord word = Lookup(position.Prefix());
    if (!word.IsSegment()) return {};
    return SearchIn(word, position.Bucket(), position.Tag(), wanted);
  }
  /// Searches one segment and its chain, as Search does.
  template <typename Wanted>
  static Segment::Place SearchIn(IndexWord word, uint32_t bucket, uint8_t tag, Wanted wanted) {
    Segment segment = word.segment();
    const Segment::Place at = segment.Search(bucket & segment.mask(), tag, wanted);
    if (at || !word.chained()) [[likely]]
      return at;
    return SearchChain(word, bucket, tag, wanted);
  }

  /// See Table::Reserve.
  void Reserve(size_t count);
  /// Adds `word`, which points to an entry's block and is not displaced. Splits segments as needed.
  void Insert(const Position& position, PlaceWord word);
  /// Removes `entry`, which must be present, and returns its PlaceWord.
  PlaceWord Remove(const Position& position, const Entry* entry);
  /// The place of `entry`, which must exist.
  [[nodiscard]] Segment::Place PlaceOf(const Position& position, const Entry* entry) const;

  /// Merges sparse segments with their buddies. `budget` is in units of one block move. Returns
  /// false if candidates remain.
  bool Merge(size_t budget);
  [[nodiscard]] bool NeedsMerge() const { return !candidates_.empty(); }

  /// Defragments the SegmentPool. `budget` is as for Merge. Returns the unused budget.
  size_t Gather(size_t budget);
  [[nodiscard]] bool NeedsGather() const { return pool_.Sparse(); }

  /// All segments, in no order.
  [[nodiscard]] const IndexWordList& segments() const { return segments_; }
  /// For draining: removes an entry from the newest segment and returns its word, or 0 if the index
  /// is empty. `from` is a cursor. Start it at 0 and keep it between calls.
  PlaceWord TakeAny(uint32_t& from);

  [[nodiscard]] const Locator& locator() const { return locator_; }
  [[nodiscard]] size_t bytes() const {
    return bytes_ + pool_.bytes() + segments_.bytes() + candidates_.capacity() * sizeof(uint64_t);
  }

  static constexpr uint32_t kDepthMax = 64;

 private:
  // The root may use this many more bits if most slots need them. Doubling a larger root at once
  // would take too long.
  static constexpr uint32_t kRootBitsExtra = 3;
  static constexpr uint32_t kNodeBitsMax = 10;
  // The first segments come from malloc, because a small index must not hold chunks that it does
  // not fill.
  static constexpr size_t kSegmentsOfMalloc = 16;
  // Buddies merge if together they fill at most four fifths of a segment. That is well below the
  // fill at which one splits, so the merged segment does not split again soon.
  static constexpr uint32_t kMergedMax = Segment::kPlacesMax * 4 / 5;
  // A shrinking segment is checked for a merge once per this many removals.
  static constexpr uint32_t kLookEvery = 32;
  // From this entry count on, each insertion precomputes `upper` for one more home bucket, so that
  // all are done before the segment is full.
  static constexpr uint32_t kSortedFrom = Segment::kPlacesMax * 2 / 3;

  // A directory on the way to a prefix.
  struct DirectoryRef {
    uint64_t* words = nullptr;
    uint64_t* full = nullptr;  // number of words that are not shared with a neighbour
    uint64_t* self = nullptr;  // the word that points here; nullptr for the root
    uint32_t depth = 0;        // prefix bits that the directories above use
    uint32_t index_bits = 0;
    [[nodiscard]] uint32_t child_depth() const { return depth + index_bits; }
    [[nodiscard]] size_t IndexOf(uint64_t prefix) const {
      return index_bits == 0 ? 0 : (prefix << depth) >> (64 - index_bits);
    }
  };

  template <typename Wanted>
  static Segment::Place SearchChain(IndexWord word, uint32_t bucket, uint8_t tag, Wanted wanted) {
    uint64_t next = word.segment().header().next;
    while (next != 0) {
      const Segment segment = IndexWord{next}.segment();
      if (const Segment::Place at = segment.Search(bucket & segment.mask(), tag, wanted)) return at;
      next = segment.header().next;
    }
    return {};
  }

  [[nodiscard]] DirectoryRef DirectoryOf(uint64_t prefix) const;
  void SetRange(const DirectoryRef& c, uint64_t prefix, uint32_t depth, IndexWord word);
  DirectoryRef GrowDirectory(const DirectoryRef& c, uint64_t prefix);
  [[nodiscard]] bool RootMayDouble() const;
  void PrepareRoot();
  void DropNextRoot();
  void DoubleRoot();
  uint64_t DoubleWords(const uint64_t* words, size_t count, uint32_t child_depth, uint64_t* fresh);
  void SplitNode(IndexWord directory, uint32_t depth, uint64_t* halves);
  void ShrinkDirectory(const DirectoryRef& c);

  Segment NewSegment(uint32_t buckets, uint64_t prefix, uint32_t depth);
  void FreeSegment(Segment segment);
  void Release(Segment segment);
  bool Enlarge(IndexWord word, uint64_t prefix);
  void SortHomes(Segment segment, uint32_t homes) const;
  void Split(uint64_t prefix);
  void PutChain(IndexWord word, const Position& position, PlaceWord place);
  void Unchain(IndexWord word, Segment empty);
  void RecordSparse(Segment segment);
  bool MergeOnce(uint64_t prefix);
  Segment MergeSegments(Segment a, Segment b);
  [[nodiscard]] bool PutAll(Segment from, Segment to) const;

  Locator locator_;
  uint32_t root_bits_usual_;
  uint64_t empty_root_ = 0;  // the root while it has a single word
  uint64_t* root_ = &empty_root_;
  uint32_t root_bits_ = 0;
  uint64_t root_full_ = 1;
  uint64_t* next_root_ = nullptr;  // memory for the next root, allocated ahead of the doubling
  size_t next_root_touched_ = 0;   // number of its words on prefaulted pages
  size_t bytes_ = 0;               // allocated with malloc
  SegmentPool pool_;
  IndexWordList segments_;
  std::vector<uint64_t> candidates_;  // prefixes of segments that became sparse
};

}  // namespace cloakroom
