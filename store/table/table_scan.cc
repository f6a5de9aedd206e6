#include <algorithm>
#include <array>

#include "store/base/prefetch.h"
#include "store/table/prefix_range.h"
#include "store/table/table_impl.h"

namespace cloakroom {
namespace {

// A cursor is below 2^53, with the layout: range prefix (41 bits) | depth (6) | bucket (6).
// Its range covers all prefixes that share their first `depth` bits with `prefix`. The scan has
// visited everything before the range, and the home buckets below `bucket` within it. Splits,
// merges and moves change neither the range nor an entry's home bucket. Prefix and depth are
// relative to the scan's scope, which is the whole table or one slot.
constexpr uint32_t kPrefixBits = 41;
// How many empty buckets and ranges one call skips at most.
constexpr uint32_t kStepsMax = 256;
// The top bits of a prefix hold the slot number.
constexpr uint32_t kSlotShift = 50;
constexpr uint32_t kSlotBits = 64 - kSlotShift;
constexpr uint32_t kPlaceBits = 12;  // the cursor bits that hold the depth and bucket
static_assert(Table::kSlotOfCursorShift == kPrefixBits - kSlotBits + kPlaceBits);

// A ScanSlots cursor: slot (14 bits) | prefix within it (17) | tag (10) | depth and bucket (12).
// Only the slot field is set, unless the slot spans several segments. A valid tag is never 0.
constexpr uint32_t kInSlotBits = 17;
constexpr uint32_t kTagBits = 10;
constexpr uint64_t kTagMask = (uint64_t{1} << kTagBits) - 1;
constexpr uint64_t kPlaceMask = (uint64_t{1} << kPlaceBits) - 1;
// One step of ScanSlots keeps scanning slots until it has found about this many entries.
constexpr uint32_t kSlotsEntries = 128;
constexpr size_t kEntriesAhead = 16;  // the prefetch distance, in entries
constexpr size_t kUsualEntryBytes = 48;

uint64_t CursorAt(uint32_t slot) {
  return slot < kSlotCount ? uint64_t{slot} << Table::kSlotOfCursorShift : 0;
}

class Scanner {
 public:
  /// The scanner's cursors store only the top `prefix_bits` bits of a prefix.
  Scanner(const SegmentIndex& index, const PrefixRange& whole, uint32_t prefix_bits = kPrefixBits)
      : index_(index), whole_(whole), prefix_bits_(prefix_bits) {}

  uint64_t Step(uint64_t cursor, FunctionRef<void(Entry&)> visit) {
    Decode(cursor);
    uint32_t visited = 0;
    for (uint32_t steps = 0; steps < kStepsMax && visited == 0; ++steps) {
      FitRange();
      const IndexWord word = index_.Lookup(range_.start);
      if (word.IsEmpty() && word.depth() <= range_.depth) {
        bucket_ = kHomeBuckets;
      } else {
        visited += VisitRange(visit);
        ++bucket_;
      }
      if (bucket_ == kHomeBuckets && !NextRange()) return 0;
    }
    return Encode();
  }

 private:
  [[nodiscard]] uint32_t deepest() const { return std::min(whole_.depth + prefix_bits_, 64U); }

  // Any number is accepted as a cursor. Out-of-range fields are clamped to valid values.
  void Decode(uint64_t cursor) {
    const uint64_t prefix = (cursor >> 12) << (64 - kPrefixBits);
    range_.depth = std::min(whole_.depth + static_cast<uint32_t>((cursor >> 6) & 63), deepest());
    range_.start = whole_.start | (prefix >> whole_.depth);
    bucket_ = static_cast<uint32_t>(cursor & 63);
    if (bucket_ == 0)
      range_.start = RangeStart(range_.start, deepest());
    else
      range_.start = RangeStart(range_.start, range_.depth);
  }

  [[nodiscard]] uint64_t Encode() const {
    const uint64_t prefix = (range_.start << whole_.depth) >> (64 - kPrefixBits);
    const uint32_t depth = bucket_ == 0 ? 0 : range_.depth - whole_.depth;
    return prefix << 12 | uint64_t{depth} << 6 | bucket_;
  }

  // An unvisited range extends to the end of its segment, as far as a cursor can express that. If
  // the segment has split, the range shrinks to the first part. The other parts are later scanned
  // from their first bucket, so some entries are returned twice. As a result, a call visits only
  // one segment, unless the segments are too deep for a cursor.
  void FitRange() {
    const uint32_t depth = index_.Lookup(range_.start).depth();
    if (bucket_ == 0)
      range_.depth = std::max({depth, PrefixRange::DepthOfStart(range_.start), whole_.depth});
    else
      range_.depth = std::max(range_.depth, depth);
    range_.depth = std::min(range_.depth, deepest());
  }

  // Visits one home bucket of the range. Returns how many entries were visited.
  uint32_t VisitRange(FunctionRef<void(Entry&)> visit) const {
    uint32_t visited = 0;
    uint64_t prefix = range_.start;
    do {
      const IndexWord word = index_.Lookup(prefix);
      const uint32_t depth = word.depth();
      if (word.IsSegment()) visited += VisitHomeBucket(index_, word, range_, bucket_, visit);
      if (depth <= range_.depth) break;
      prefix = PrefixRange::After(prefix, depth);
    } while (prefix != 0 && range_.Holds(prefix));
    return visited;
  }

  bool NextRange() {
    bucket_ = 0;
    if (range_.depth == 0) return false;
    range_.start = PrefixRange::After(range_.start, range_.depth);
    return range_.start != 0 && whole_.Holds(range_.start);
  }

  const SegmentIndex& index_;
  PrefixRange whole_;
  const uint32_t prefix_bits_;
  PrefixRange range_;
  uint32_t bucket_ = 0;
};

/// Visits the next home bucket of a slot that spans several segments. Takes a ScanSlots cursor.
uint64_t StepInSlot(const SegmentIndex& index, uint32_t slot, uint64_t tag, uint64_t cursor,
                    FunctionRef<void(Entry&)> visit) {
  // The bit position of the prefix in a Scanner's cursor.
  constexpr uint32_t kOwnShift = kPlaceBits + kPrefixBits - kInSlotBits;
  constexpr uint32_t kShift = kPlaceBits + kTagBits;
  const uint64_t prefix = cursor >> kShift & ((uint64_t{1} << kInSlotBits) - 1);
  const uint64_t next = Scanner(index, {uint64_t{slot} << kSlotShift, kSlotBits}, kInSlotBits)
                            .Step(prefix << kOwnShift | (cursor & kPlaceMask), visit);
  if (next == 0) return CursorAt(slot + 1);
  return CursorAt(slot) | (next >> kOwnShift) << kShift | tag << kPlaceBits | (next & kPlaceMask);
}

/// Visits the entries of one segment. They are collected first, so that they can be prefetched.
template <typename Visit>
void VisitEntries(Segment segment, Visit visit) {
  std::array<Entry*, Segment::kPlacesMax> entries;
  size_t count = 0;
  segment.ForAll([&](const Segment::Place& place, uint32_t /*home*/) {
    entries[count++] = EntryOf(place.Load());
  });
  for (size_t i = 0; i < count + kEntriesAhead; ++i) {
    if (i < count) {
      Prefetch(entries[i]);
      Prefetch(reinterpret_cast<const char*>(entries[i]) + kUsualEntryBytes);
    }
    if (i >= kEntriesAhead) visit(*entries[i - kEntriesAhead]);
  }
}

/// Visits the entries of the segment of `word` and of its chain, with their positions.
template <typename Visit>
void VisitSegment(const SegmentIndex& index, IndexWord word, Visit visit) {
  if (!word.IsSegment()) return;
  for (; word.bits != 0; word.bits = word.segment().header().next)
    VisitEntries(word.segment(), [&](Entry& entry) { visit(entry, index.locator()(entry)); });
}

}  // namespace

void Table::ForEach(FunctionRef<void(const Entry&)> visit) const {
  impl_->index.segments().ForEach([visit](IndexWord word) { VisitEntries(word.segment(), visit); });
}

uint64_t Table::Scan(uint64_t cursor, FunctionRef<void(Entry&)> visit) const {
  return Scanner(impl_->index, PrefixRange{}).Step(cursor, visit);
}

uint64_t Table::ScanSlot(uint32_t slot, uint64_t cursor, FunctionRef<void(Entry&)> visit) const {
  return Scanner(impl_->index, PrefixRange{uint64_t{slot} << kSlotShift, kSlotBits})
      .Step(cursor, visit);
}

uint64_t Table::CursorAfterRun(const SlotSet& slots, uint64_t cursor) {
  auto slot = static_cast<uint32_t>(cursor >> kSlotOfCursorShift);
  while (slot < kSlotCount && slots[slot]) ++slot;
  return CursorAt(slot);
}

uint64_t Table::ScanSlots(const SlotSet& slots, bool stops, uint64_t hash_seed, uint64_t cursor,
                          FunctionRef<void(Entry&)> visit) const {
  const bool counts = impl_->options.count_slots;
  const uint64_t tag = 1 + hash_seed % kTagMask;
  auto first = static_cast<uint32_t>((cursor >> kSlotOfCursorShift) % kSlotCount);
  if (slots[first] && (cursor >> kPlaceBits & kTagMask) == tag)
    return StepInSlot(impl_->index, first, tag, cursor, visit);
  for (; first < kSlotCount && (!slots[first] || (counts && SlotSize(first) == 0)); ++first)
    if (stops && !slots[first]) return CursorAt(first);
  if (first == kSlotCount) return 0;
  const IndexWord word = impl_->index.Lookup(uint64_t{first} << kSlotShift);
  if (word.depth() > kSlotBits) return StepInSlot(impl_->index, first, tag, CursorAt(first), visit);

  const uint32_t segment_end = (first | ((kSlotCount >> word.depth()) - 1)) + 1;
  uint32_t end = first;
  for (uint32_t entries = 0; end < segment_end && entries < kSlotsEntries; ++end) {
    if (stops && !slots[end]) break;
    if (slots[end] && counts) entries += SlotSize(end);
  }
  VisitSegment(impl_->index, word, [&](Entry& entry, const Position& at) {
    if (at.slot >= first && at.slot < end && slots[at.slot]) visit(entry);
  });
  return CursorAt(end);
}

uint64_t Table::ScanSegment(const SlotSet& slots, uint64_t from,
                            FunctionRef<void(const Entry&)> visit) const {
  auto slot = static_cast<uint32_t>(from >> kSlotShift);
  while (slot < kSlotCount && (!slots[slot] || SlotSize(slot) == 0)) ++slot;
  if (slot == kSlotCount) return 0;
  from = std::max(from, uint64_t{slot} << kSlotShift);
  const IndexWord word = impl_->index.Lookup(from);
  VisitSegment(impl_->index, word, [&](const Entry& entry, const Position& at) {
    if (at.Prefix() >= from && slots[at.slot]) visit(entry);
  });
  return PrefixRange::After(RangeStart(from, word.depth()), word.depth());
}

Entry* Table::Pick(RandomBits random) const {
  const Entry* picked = nullptr;
  return PickRun(random, {&picked, 1}) == 0 ? nullptr : const_cast<Entry*>(picked);
}

size_t Table::PickRun(RandomBits random, std::span<const Entry*> picked) const {
  if (impl_->size == 0) return 0;
  const auto& segments = impl_->index.segments();
  // After a miss, pick a new segment as well as a new index, so that all entries are equally
  // likely.
  constexpr int kTries = 48;
  const uint64_t places =
      segments.size() == 1 ? segments[0].segment().places() : Segment::kPlacesMax;
  for (int i = 0; i < kTries; ++i) {
    const Segment segment = segments[ScaleBits(random(), segments.size())].segment();
    auto number = static_cast<uint32_t>(ScaleBits(random(), places));
    uint32_t home = 0;
    if (number >= segment.places() || !segment.PlaceAt(number, home)) continue;
    const size_t wanted = std::min<size_t>(picked.size(), segment.header().count);
    for (size_t found = 0; found < wanted; number = number + 1 < segment.places() ? number + 1 : 0)
      if (const Segment::Place place = segment.PlaceAt(number, home))
        picked[found++] = EntryOf(place.Load());
    return wanted;
  }
  // Most segments are empty. Search from a random segment for a nonempty one, and pick a random
  // entry from it.
  size_t at = ScaleBits(random(), segments.size());
  while (segments[at].segment().header().count == 0) at = (at + 1) % segments.size();
  const Segment segment = segments[at].segment();
  uint64_t skip = ScaleBits(random(), segment.header().count);
  segment.ForAll([&](const Segment::Place& place, uint32_t) {
    if (skip-- == 0) picked[0] = EntryOf(place.Load());
  });
  return 1;
}

Entry* Table::PickExpiring(RandomBits random) {
  // Expiring entries are rare if fewer than one in this many entries has a deadline.
  constexpr size_t kFew = 16;
  constexpr int kPicks = 4 * kFew;
  Impl& t = *impl_;
  if (t.with_deadline == 0) return nullptr;
  if (t.with_deadline >= t.size / kFew) {
    for (int i = 0; i < kPicks; ++i) {
      Entry* const entry = Pick(random);
      if (entry != nullptr && entry->deadline() != kNoDeadline) return entry;
    }
  }
  // Stale timers are dropped here, so the total cost of sampling is bounded by that of adding them.
  while (t.wheel->size() > 0) {
    const WheelTimer timer = t.wheel->TakeAny(random);
    Entry* found = nullptr;
    t.ForTimer(timer, [&](Entry* entry) {
      if (!entry->armed() || TimerOf(t.Locate(*entry)) != timer) return false;
      found = entry;
      return true;
    });
    if (found == nullptr) continue;
    t.KeepTimer(timer);
    return found;
  }
  return nullptr;
}

}  // namespace cloakroom
