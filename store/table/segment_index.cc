#include "store/table/segment_index.h"

#include <malloc.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>

#include "store/base/allocation.h"
#include "store/base/check.h"
#include "store/base/prefetch.h"

namespace cloakroom {
namespace {

// Returns the prefix bit that selects between the two halves of a segment at `depth`.
uint64_t BitBelow(uint32_t depth) { return uint64_t{1} << (63 - depth); }

// Prefetches the header and the key of an entry, which may straddle cache lines.
void PrefetchKey(const Segment::Place& place) {
  const auto* const block = reinterpret_cast<const char*>(EntryOf(place.Load()));
  Prefetch(block);
  Prefetch(block + 48);
}

// A list of a segment's entries, which allows their blocks to be prefetched.
struct PlaceList {
  struct Item {
    Segment::Place place;
    uint32_t home;
  };
  std::array<Item, Segment::kPlacesMax> items;
  uint32_t count = 0;

  explicit PlaceList(Segment segment) {
    segment.ForAll([this](const Segment::Place& place, uint32_t home) {
      items[count++] = Item{place, home};
    });
  }
  // Prefetches the key that will be needed a few iterations after iteration `i`.
  void PrefetchAfter(uint32_t i) const {
    constexpr uint32_t kAhead = 12;
    if (i + kAhead < count) PrefetchKey(items[i + kAhead].place);
  }
};

}  // namespace

Segment SegmentIndex::NewSegment(uint32_t buckets, uint64_t prefix, uint32_t depth) {
  const size_t bytes = Segment::Bytes(buckets);
  const bool pooled = buckets == Segment::kBucketsMax && segments_.size() >= kSegmentsOfMalloc;
  auto* memory = pooled ? pool_.Allocate() : static_cast<uint8_t*>(std::aligned_alloc(64, bytes));
  CheckAllocation(memory != nullptr);
  std::memset(memory, 0, bytes);
  if (!pooled) bytes_ += malloc_usable_size(memory);
  const Segment segment(memory, buckets - 1);
  Segment::Header& header = segment.header();
  header.prefix = RangeStart(prefix, depth);
  header.depth = static_cast<uint8_t>(depth);
  header.index = static_cast<uint32_t>(segments_.size());
  header.pooled = pooled;
  segments_.push_back(IndexWord::Of(segment, depth));
  return segment;
}

void SegmentIndex::FreeSegment(Segment segment) {
  const uint32_t index = segment.header().index;
  segments_[index] = segments_.back();
  segments_[index].segment().header().index = index;
  segments_.pop_back();
  Release(segment);
}

void SegmentIndex::Release(Segment segment) {
  if (segment.header().pooled) return pool_.Free(segment.memory());
  bytes_ -= malloc_usable_size(segment.memory());
  std::free(segment.memory());
}

void SegmentIndex::Insert(const Position& position, PlaceWord place) {
  const uint64_t prefix = position.Prefix();
  for (;;) {
    IndexWord word = Lookup(prefix);
    const uint32_t depth = word.depth();
    if (word.IsEmpty()) {
      word = IndexWord::Of(NewSegment(Segment::kBucketsMin, prefix, depth), depth);
      SetRange(DirectoryOf(prefix), prefix, depth, word);
    }
    Segment segment = word.segment();
    const PlaceWord half = depth < kDepthMax && (prefix & BitBelow(depth)) != 0 ? kUpper : 0;
    if (segment.Put(position.Bucket() & segment.mask(), position.Tag(), place | half)) {
      if (segment.header().count >= kSortedFrom) SortHomes(segment, 1);
      return;
    }
    if (segment.buckets() < Segment::kBucketsMax && Enlarge(word, prefix)) continue;
    if (depth == kDepthMax) {
      PutChain(word, position, place);
      return;
    }
    Split(prefix);
  }
}

// Moves the entries of a small segment to a larger one. Returns false if the segment is already at
// its maximum size, or if hash collisions keep the entries from fitting at any size.
bool SegmentIndex::Enlarge(IndexWord word, uint64_t prefix) {
  const Segment old = word.segment();
  for (uint32_t buckets = old.buckets() * 2; buckets <= Segment::kBucketsMax; buckets *= 2) {
    const Segment fresh = NewSegment(buckets, prefix, word.depth());
    if (!PutAll(old, fresh)) {
      FreeSegment(fresh);
      continue;
    }
    fresh.header().next = old.header().next;
    FreeSegment(old);
    IndexWord enlarged = IndexWord::Of(fresh, word.depth());
    if (word.chained()) enlarged = enlarged.Chained();
    SetRange(DirectoryOf(prefix), prefix, word.depth(), enlarged);
    return true;
  }
  return false;
}

// Adds all entries of `from` to `to`. Returns false if an entry does not fit, in which case the
// caller must discard `to`.
bool SegmentIndex::PutAll(Segment from, Segment to) const {
  const PlaceList list(from);
  const bool home_is_known = from.mask() >= to.mask();
  for (uint32_t i = 0; i < list.count; ++i) {
    if (!home_is_known) list.PrefetchAfter(i);
    const PlaceWord word = list.items[i].place.Load();
    const uint32_t home = home_is_known ? list.items[i].home : locator_(*EntryOf(word)).Bucket();
    if (!to.Put(home & to.mask(), *list.items[i].place.tag, word & ~kDisplaced)) return false;
  }
  return true;
}

// Marks the entries that a split will move to the upper half, in the next `homes` home buckets.
void SegmentIndex::SortHomes(Segment segment, uint32_t homes) const {
  Segment::Header& header = segment.header();
  const uint32_t end = std::min(header.sorted + homes, segment.buckets());
  if (header.sorted == end || header.depth == kDepthMax) return;
  const uint64_t bit = BitBelow(header.depth);
  segment.ForHome(header.sorted, PrefetchKey);
  for (uint32_t home = header.sorted; home < end; ++home) {
    if (home + 1 < end) segment.ForHome(home + 1, PrefetchKey);
    segment.ForHome(home, [&](const Segment::Place& place) {
      const uint64_t prefix = locator_(*EntryOf(place.Load())).Prefix();
      segment.SetUpper(place, (prefix & bit) != 0);
    });
  }
  header.sorted = static_cast<uint8_t>(end);
}

// Splits the segment for `prefix` on the next prefix bit. Each entry keeps its offset within the
// segment, so the split cannot fail. No segment is allocated for an empty half.
void SegmentIndex::Split(uint64_t prefix) {
  DirectoryRef c = DirectoryOf(prefix);
  const IndexWord word{c.words[c.IndexOf(prefix)]};
  const uint32_t depth = word.depth();
  CHECK(depth < kDepthMax);
  if (depth == c.child_depth()) c = GrowDirectory(c, prefix);

  const Segment segment = word.segment();
  const uint64_t start = segment.header().prefix;
  const uint64_t bit = BitBelow(depth);
  SortHomes(segment, segment.buckets());
  // The segment must be sorted again, because its next split uses another hash bit.
  segment.header().sorted = 0;
  const uint32_t count = segment.header().count;
  uint32_t high_count = 0;
  segment.ForAll(
      [&](const Segment::Place& place, uint32_t) { high_count += segment.IsUpper(place) ? 1 : 0; });

  IndexWord low = IndexWord::Empty(depth + 1);
  IndexWord high = IndexWord::Empty(depth + 1);
  if (high_count < count) low = IndexWord::Of(segment, depth + 1);
  if (high_count == count) {
    high = IndexWord::Of(segment, depth + 1);
    segment.header().prefix = start | bit;
  } else if (high_count > 0) {
    const Segment fresh = NewSegment(segment.buckets(), start | bit, depth + 1);
    segment.ForAll([&](const Segment::Place& place, uint32_t home) {
      if (segment.IsUpper(place)) segment.MoveAcross(place, home, fresh);
    });
    segment.BringHome();
    fresh.BringHome();
    high = IndexWord::Of(fresh, depth + 1);
  }
  segment.header().depth = static_cast<uint8_t>(depth + 1);
  SetRange(c, start, depth + 1, low);
  SetRange(c, start | bit, depth + 1, high);
  if (depth + 1 == c.child_depth()) *c.full += 2;
  PrepareRoot();
}

// A segment whose entries share all 64 prefix bits cannot split, so overflow segments are chained
// to it.
void SegmentIndex::PutChain(IndexWord word, const Position& position, PlaceWord place) {
  const Segment first = word.segment();
  for (uint64_t next = first.header().next; next != 0;) {
    Segment segment = IndexWord{next}.segment();
    if (segment.Put(position.Bucket() & segment.mask(), position.Tag(), place)) return;
    next = segment.header().next;
  }
  Segment fresh = NewSegment(Segment::kBucketsMin, position.Prefix(), kDepthMax);
  fresh.header().next = first.header().next;
  first.header().next = IndexWord::Of(fresh, kDepthMax).bits;
  SetRange(DirectoryOf(position.Prefix()), position.Prefix(), kDepthMax, word.Chained());
  CHECK(fresh.Put(position.Bucket() & fresh.mask(), position.Tag(), place));
}

// Takes an empty segment out of its chain.
void SegmentIndex::Unchain(IndexWord word, Segment empty) {
  Segment before = word.segment();
  const uint64_t prefix = before.header().prefix;
  const Segment first = before;
  while (IndexWord{before.header().next}.segment().memory() != empty.memory())
    before = IndexWord{before.header().next}.segment();
  before.header().next = empty.header().next;
  FreeSegment(empty);
  if (first.header().next == 0)
    SetRange(DirectoryOf(prefix), prefix, kDepthMax, IndexWord::Of(first, kDepthMax));
}

Segment::Place SegmentIndex::PlaceOf(const Position& position, const Entry* entry) const {
  const Segment::Place place =
      Search(position, [entry](const Entry* candidate) { return candidate == entry; });
  CHECK(place);
  return place;
}

PlaceWord SegmentIndex::Remove(const Position& position, const Entry* entry) {
  const IndexWord word = Lookup(position.Prefix());
  CHECK(word.IsSegment());
  const auto is_it = [entry](const Entry* candidate) { return candidate == entry; };
  for (IndexWord at = word; at.bits != 0; at.bits = at.segment().header().next) {
    Segment segment = at.segment();
    const uint32_t home = position.Bucket() & segment.mask();
    const Segment::Place place = segment.Search(home, position.Tag(), is_it);
    if (!place) continue;
    const PlaceWord taken = place.Load() & ~kDisplaced;
    segment.Remove(place, home);
    if (at.bits == word.bits)
      RecordSparse(segment);
    else if (segment.header().count == 0)
      Unchain(word, segment);
    return taken;
  }
  CheckFailed("the entry is in the index", __FILE__, __LINE__);
}

PlaceWord SegmentIndex::TakeAny(uint32_t& from) {
  while (!segments_.empty()) {
    Segment victim = segments_.back().segment();
    while (victim.header().next != 0) victim = IndexWord{victim.header().next}.segment();
    if (victim.header().count == 0) {
      const uint64_t prefix = victim.header().prefix;
      const IndexWord word = Lookup(prefix);
      from = 0;
      if (word.segment().memory() != victim.memory()) {
        Unchain(word, victim);
      } else {
        SetRange(DirectoryOf(prefix), prefix, word.depth(), IndexWord::Empty(word.depth()));
        FreeSegment(victim);
      }
      continue;
    }
    if (from >= victim.places()) from = 0;
    uint32_t home = 0;
    const Segment::Place place = victim.PlaceAt(from++, home);
    if (!place) continue;
    const PlaceWord taken = place.Load() & ~kDisplaced;
    victim.Remove(place, home);
    return taken;
  }
  return 0;
}

void SegmentIndex::RecordSparse(Segment segment) {
  Segment::Header& header = segment.header();
  if (header.count % kLookEvery != 0 || header.count > kMergedMax || header.queued) return;
  header.queued = true;
  candidates_.push_back(header.prefix);
}

}  // namespace cloakroom
