#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "store/base/allocation.h"
#include "store/base/check.h"
#include "store/table/segment_index.h"

// The directories of a SegmentIndex: how they grow for a split and shrink after a merge.

namespace cloakroom {
namespace {

uint64_t* NewWords(size_t count, size_t& bytes) {
  auto* words = static_cast<uint64_t*>(std::malloc(count * sizeof(uint64_t)));
  CheckAllocation(words != nullptr);
  bytes += count * sizeof(uint64_t);
  return words;
}

void FreeWords(uint64_t* words, size_t count, size_t& bytes) {
  bytes -= count * sizeof(uint64_t);
  std::free(words);
}

void FreeNode(IndexWord directory) {
  uint64_t* node = directory.node();
  for (size_t i = 1; i <= size_t{1} << directory.index_bits(); ++i)
    if (IndexWord{node[i]}.IsDirectory()) FreeNode(IndexWord{node[i]});
  std::free(node);
}

// Counts the directory words that are not shared with a neighbour. These point to subdirectories,
// or to segments at `child_depth`.
uint64_t CountFull(const uint64_t* words, size_t count, uint32_t child_depth) {
  uint64_t full = 0;
  for (size_t i = 0; i < count; ++i)
    full += IndexWord{words[i]}.IsDirectory() || IndexWord{words[i]}.depth() == child_depth;
  return full;
}

}  // namespace

uint64_t RangeStart(uint64_t prefix, uint32_t depth) {
  return depth == 0 ? 0 : prefix >> (64 - depth) << (64 - depth);
}

SegmentIndex::~SegmentIndex() {
  segments_.ForEach([](IndexWord word) {
    if (!word.segment().header().pooled) std::free(word.segment().memory());
  });
  std::free(next_root_);
  if (root_ == &empty_root_) return;
  for (size_t i = 0; i < size_t{1} << root_bits_; ++i)
    if (IndexWord{root_[i]}.IsDirectory()) FreeNode(IndexWord{root_[i]});
  std::free(root_);
}

SegmentIndex::DirectoryRef SegmentIndex::DirectoryOf(uint64_t prefix) const {
  auto* self = const_cast<SegmentIndex*>(this);
  DirectoryRef c{root_, &self->root_full_, nullptr, 0, root_bits_};
  for (;;) {
    uint64_t* word = &c.words[c.IndexOf(prefix)];
    if (!IndexWord{*word}.IsDirectory()) return c;
    uint64_t* node = IndexWord{*word}.node();
    c = DirectoryRef{node + 1, node, word, c.child_depth(), IndexWord{*word}.index_bits()};
  }
}

void SegmentIndex::SetRange(const DirectoryRef& c, uint64_t prefix, uint32_t depth,
                            IndexWord word) {
  DCHECK(depth <= c.child_depth());
  const size_t first = c.IndexOf(RangeStart(prefix, depth));
  const size_t count = size_t{1} << (c.child_depth() - depth);
  for (size_t i = first; i < first + count; ++i) c.words[i] = word.bits;
}

void SegmentIndex::Reserve(size_t count) {
  CHECK(segments_.empty() && root_bits_ == 0);
  // No more segments than the entries would split into.
  const uint32_t depth = std::min(
      static_cast<uint32_t>(std::bit_width(count / Segment::kPlacesMax)), root_bits_usual_);
  if (depth == 0) return;
  while (root_bits_ < depth) DoubleRoot();
  root_full_ = uint64_t{1} << depth;
  for (uint64_t i = 0; i < root_full_; ++i)
    root_[i] =
        IndexWord::Of(NewSegment(Segment::kBucketsMax, i << (64 - depth), depth), depth).bits;
}

// Adds one index bit on the path to `prefix` by doubling the directory. If the directory is at its
// maximum size, inserts a two-word subdirectory below the word for `prefix` instead.
SegmentIndex::DirectoryRef SegmentIndex::GrowDirectory(const DirectoryRef& c, uint64_t prefix) {
  const bool is_root = c.self == nullptr;
  if (is_root && RootMayDouble()) {
    DoubleRoot();
    return DirectoryRef{root_, &root_full_, nullptr, 0, root_bits_};
  }
  const size_t old_count = size_t{1} << c.index_bits;
  if (is_root || c.index_bits == kNodeBitsMax) {
    uint64_t* word = &c.words[c.IndexOf(prefix)];
    uint64_t* node = NewWords(3, bytes_);
    node[0] = 0;
    node[1] = node[2] = *word;
    *word = IndexWord::Directory(node, 1).bits;
    return DirectoryRef{node + 1, node, word, c.child_depth(), 1};
  }
  uint64_t* fresh = NewWords(1 + old_count * 2, bytes_);
  fresh[0] = DoubleWords(c.words, old_count, c.child_depth(), fresh + 1);
  FreeWords(c.full, old_count + 1, bytes_);
  *c.self = IndexWord::Directory(fresh, c.index_bits + 1).bits;
  return DirectoryRef{fresh + 1, fresh, c.self, c.depth, c.index_bits + 1};
}

// The root directory grows beyond the slot bits only if most of its words would be used, in which
// case few subdirectories are needed.
bool SegmentIndex::RootMayDouble() const {
  if (root_bits_ < root_bits_usual_) return true;
  return root_bits_ < root_bits_usual_ + kRootBitsExtra &&
         segments_.size() >= (size_t{3} << root_bits_) / 4;
}

// The root directory doubles in one step, and most of that time is spent faulting in up to a
// megabyte of memory. To spread the cost, the memory is allocated halfway to the next doubling, and
// each later split touches one page of it.
void SegmentIndex::PrepareRoot() {
  constexpr uint32_t kSmallRootBits = 11;
  constexpr size_t kPageWords = 4096 / sizeof(uint64_t);
  const size_t next_count = size_t{2} << root_bits_;
  if (root_bits_ < kSmallRootBits || segments_.size() < next_count * 3 / 16 ||
      root_bits_ >= root_bits_usual_ + kRootBitsExtra)
    return;
  if (next_root_ == nullptr) {
    next_root_ = NewWords(next_count, bytes_);
    next_root_touched_ = 0;
  }
  if (next_root_touched_ >= next_count) return;
  next_root_[next_root_touched_] = 0;
  next_root_touched_ += kPageWords;
}

void SegmentIndex::DropNextRoot() {
  if (next_root_ == nullptr) return;
  FreeWords(std::exchange(next_root_, nullptr), size_t{2} << root_bits_, bytes_);
}

void SegmentIndex::DoubleRoot() {
  const size_t old_count = size_t{1} << root_bits_;
  uint64_t* const fresh =
      next_root_ != nullptr ? std::exchange(next_root_, nullptr) : NewWords(old_count * 2, bytes_);
  root_full_ = DoubleWords(root_, old_count, root_bits_, fresh);
  if (root_ != &empty_root_) FreeWords(root_, old_count, bytes_);
  root_ = fresh;
  root_bits_ += 1;
}

// Copies each of a directory's `count` words into `fresh` twice, which adds one index bit.
// `child_depth` is the depth below the old directory. Returns the number of new words that are not
// shared with a neighbour.
uint64_t SegmentIndex::DoubleWords(const uint64_t* words, size_t count, uint32_t child_depth,
                                   uint64_t* fresh) {
  uint64_t full = 0;
  for (size_t i = 0; i < count; ++i) {
    fresh[2 * i] = fresh[2 * i + 1] = words[i];
    if (!IndexWord{words[i]}.IsDirectory()) continue;
    SplitNode(IndexWord{words[i]}, child_depth, fresh + 2 * i);
    full += 2;
  }
  return full;
}

// Splits a directory at `depth` in two when its parent gains an index bit. `halves` are the two
// parent words that point to the halves. Each half has one index bit fewer, and a half with no
// index bits is replaced by its only word.
void SegmentIndex::SplitNode(IndexWord directory, uint32_t depth, uint64_t* halves) {
  uint64_t* const node = directory.node();
  const uint32_t index_bits = directory.index_bits() - 1;
  const size_t count = size_t{1} << index_bits;
  for (size_t half = 0; half < 2; ++half) {
    const uint64_t* const words = node + 1 + half * count;
    if (index_bits == 0) {
      halves[half] = words[0];
      continue;
    }
    uint64_t* const fresh = NewWords(1 + count, bytes_);
    std::copy(words, words + count, fresh + 1);
    fresh[0] = CountFull(words, count, depth + 1 + index_bits);
    halves[half] = IndexWord::Directory(fresh, index_bits).bits;
    ShrinkDirectory(DirectoryRef{fresh + 1, fresh, halves + half, depth + 1, index_bits});
  }
  FreeWords(node, 1 + 2 * count, bytes_);
}

// Halves a directory repeatedly while none of its entries needs the last index bit.
void SegmentIndex::ShrinkDirectory(const DirectoryRef& from) {
  DirectoryRef c = from;
  while (*c.full == 0 && c.index_bits > 0) {
    const bool is_root = c.self == nullptr;
    const size_t old_count = size_t{1} << c.index_bits;
    const size_t count = old_count / 2;
    const uint32_t child_depth = c.child_depth() - 1;
    if (!is_root && c.index_bits == 1) {
      *c.self = c.words[0];
      FreeWords(c.full, old_count + 1, bytes_);
      return;
    }
    const size_t head = is_root ? 0 : 1;
    const bool inlined = is_root && count == 1;
    uint64_t* fresh = inlined ? &empty_root_ : NewWords(head + count, bytes_);
    for (size_t i = 0; i < count; ++i) fresh[head + i] = c.words[2 * i];
    const uint64_t full = CountFull(fresh + head, count, child_depth);
    if (is_root) {
      DropNextRoot();
      FreeWords(root_, old_count, bytes_);
      root_ = fresh;
      root_bits_ -= 1;
      root_full_ = full;
      c = DirectoryRef{root_, &root_full_, nullptr, 0, root_bits_};
    } else {
      FreeWords(c.full, old_count + 1, bytes_);
      fresh[0] = full;
      *c.self = IndexWord::Directory(fresh, c.index_bits - 1).bits;
      c = DirectoryRef{fresh + 1, fresh, c.self, c.depth, c.index_bits - 1};
    }
  }
}

bool SegmentIndex::Merge(size_t budget) {
  constexpr size_t kCost = 16;  // A merge costs about as much as moving this many blocks.
  while (!candidates_.empty() && budget > 0) {
    const uint64_t prefix = candidates_.back();
    if (MergeOnce(prefix))
      budget -= budget < kCost ? budget : kCost;
    else
      candidates_.pop_back();
  }
  if (candidates_.empty() && candidates_.capacity() > 64) candidates_.shrink_to_fit();
  return candidates_.empty();
}

// Frees the segment at `prefix` if it is empty, or else merges it with its buddy. Returns false if
// neither is possible.
bool SegmentIndex::MergeOnce(uint64_t prefix) {
  const DirectoryRef c = DirectoryOf(prefix);
  IndexWord word{c.words[c.IndexOf(prefix)]};
  const uint32_t depth = word.depth();
  if (word.IsSegment()) {
    const Segment segment = word.segment();
    segment.header().queued = false;
    if (word.chained()) return false;
    if (segment.header().count == 0) {
      if (depth == 0 && segment.buckets() == Segment::kBucketsMin) return false;
      FreeSegment(segment);
      SetRange(c, prefix, depth, IndexWord::Empty(depth));
      return true;
    }
  }
  if (depth == 0) return false;

  const uint64_t buddy = RangeStart(prefix, depth) ^ (uint64_t{1} << (64 - depth));
  const IndexWord other{c.words[c.IndexOf(buddy)]};
  if (other.IsDirectory() || other.depth() != depth || other.chained()) return false;
  IndexWord merged = IndexWord::Empty(depth - 1);
  if (word.IsSegment() || other.IsSegment()) {
    Segment segment = word.IsSegment() ? word.segment() : other.segment();
    if (word.IsSegment() && other.IsSegment()) {
      segment = MergeSegments(word.segment(), other.segment());
      if (segment.memory() == nullptr) return false;
    } else if (segment.header().count > kMergedMax) {
      return false;
    }
    segment.header().depth = static_cast<uint8_t>(depth - 1);
    segment.header().sorted = 0;
    segment.header().prefix = RangeStart(prefix, depth - 1);
    merged = IndexWord::Of(segment, depth - 1);
  }
  SetRange(c, prefix, depth - 1, merged);
  if (c.child_depth() == depth) {
    *c.full -= 2;
    ShrinkDirectory(c);
  }
  return true;
}

size_t SegmentIndex::Gather(size_t budget) {
  constexpr size_t kCost = 8;  // Copying a segment costs as much as moving this many blocks.
  while (budget > 0 && pool_.Sparse()) {
    uint8_t* const memory = pool_.Allocate();
    const Segment old(pool_.NextToMove(), Segment::kBucketsMax - 1);
    std::memcpy(memory, old.memory(), SegmentPool::kSegmentBytes);
    const Segment fresh(memory, old.mask());
    const Segment::Header& header = fresh.header();
    segments_[header.index] = IndexWord::Of(fresh, header.depth);
    IndexWord word = IndexWord::Of(fresh, header.depth);
    if (header.next != 0) word = word.Chained();
    SetRange(DirectoryOf(header.prefix), header.prefix, header.depth, word);
    Release(old);
    budget -= std::min(budget, kCost);
  }
  return budget;
}

// Merges `a` and `b` into a new segment and frees them. Returns a null segment if their entries do
// not fit in one.
Segment SegmentIndex::MergeSegments(Segment a, Segment b) {
  const uint32_t count = uint32_t{a.header().count} + b.header().count;
  if (count > kMergedMax) return {};
  uint32_t buckets = Segment::kBucketsMin;
  while (buckets < Segment::kBucketsMax && buckets * Segment::kBucketPlaces / 2 < count)
    buckets *= 2;
  const Segment fresh = NewSegment(buckets, 0, 0);
  if (!PutAll(a, fresh) || !PutAll(b, fresh)) {
    FreeSegment(fresh);
    return {};
  }
  FreeSegment(a);
  FreeSegment(b);
  return fresh;
}

}  // namespace cloakroom
