#include <algorithm>
#include <array>

#include "store/base/prefetch.h"
#include "store/table/prefix_range.h"
#include "store/table/table_impl.h"

namespace cloakroom {
namespace {

// A cursor, below 2^53: range prefix (41 bits) | depth (6) | bucket (6). Its range is that of all
// prefixes that share the first `depth` bits with `prefix`. Everything before the range has been
// visited, and within it the home buckets below `bucket`. No split, merge or move changes where the
// range lies, or which home bucket an entry has. Prefix and depth count from the top of what is
// scanned: the whole table, or a slot.
constexpr uint32_t kPrefixBits = 41;
// How many empty buckets and ranges one call skips at most.
constexpr uint32_t kStepsMax = 256;
// A prefix begins with the slot.
constexpr uint32_t kSlotShift = 50;
constexpr uint32_t kSlotBits = 64 - kSlotShift;
constexpr uint32_t kPlaceBits = 12;  // depth and bucket
static_assert(Table::kSlotOfCursorShift == kPrefixBits - kSlotBits + kPlaceBits);

// A cursor of ScanSlots: slot (14 bits) | prefix within it (17) | tag (10) | depth and bucket (12).
// All but the slot is 0, unless the slot has several segments. The tag is never 0.
constexpr uint32_t kInSlotBits = 17;
constexpr uint32_t kTagBits = 10;
constexpr uint64_t kTagMask = (uint64_t{1} << kTagBits) - 1;
constexpr uint64_t kPlaceMask = (uint64_t{1} << kPlaceBits) - 1;
// A step of ScanSlots takes further slots until it has about so many entries.
constexpr uint32_t kSlotsEntries = 128;
constexpr size_t kEntriesAhead = 16;  // that are prefetched

uint64_t CursorAt(uint32_t slot) {
  return slot < kSlotCount ? uint64_t{slot} << Table::kSlotOfCursorShift : 0;
}

class Scanner {
 public:
  /// Its cursors use the top `prefix_bits` of their prefix.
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

  // Any number is a valid cursor. What cannot have come from Encode is cut to what could.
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

  // If nothing of a range was visited yet, it extends to the end of its segment, as far as a cursor
  // can express that. If the segment of a range has split, the range is cut to the first part. The
  // other parts are then visited from their first bucket on, so some entries come twice. So a call
  // never visits more than one segment, except for segments that are too deep for a cursor.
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

/// Visits the next home bucket of a slot that has several segments. `cursor` is one of ScanSlots.
uint64_t StepInSlot(const SegmentIndex& index, uint32_t slot, uint64_t tag, uint64_t cursor,
                    FunctionRef<void(Entry&)> visit) {
  constexpr uint32_t kOwnShift = kPlaceBits + kPrefixBits - kInSlotBits;  // in a Scanner's cursor
  constexpr uint32_t kShift = kPlaceBits + kTagBits;
  const uint64_t prefix = cursor >> kShift & ((uint64_t{1} << kInSlotBits) - 1);
  const uint64_t next = Scanner(index, {uint64_t{slot} << kSlotShift, kSlotBits}, kInSlotBits)
                            .Step(prefix << kOwnShift | (cursor & kPlaceMask), visit);
  if (next == 0) return CursorAt(slot + 1);
  return CursorAt(slot) | (next >> kOwnShift) << kShift | tag << kPlaceBits | (next & kPlaceMask);
}

/// Visits the entries of the segment of `word` and of its chain, with their positions.
template <typename Visit>
void VisitSegment(const SegmentIndex& index, IndexWord word, Visit visit) {
  if (!word.IsSegment()) return;
  for (; word.bits != 0; word.bits = word.segment().header().next) {
    // The slot is known only from the entry, and entries are scattered in memory.
    std::array<Entry*, Segment::kPlacesMax> entries;
    size_t count = 0;
    word.segment().ForAll([&](const Segment::Place& place, uint32_t /*home*/) {
      entries[count++] = EntryOf(place.Load());
    });
    for (size_t i = 0; i < count; ++i) {
      if (i + kEntriesAhead < count) Prefetch(entries[i + kEntriesAhead]);
      visit(*entries[i], index.locator()(*entries[i]));
    }
  }
}

}  // namespace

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
  if (impl_->size == 0) return nullptr;
  const auto& segments = impl_->index.segments();
  // If the place is empty, or a small segment lacks it, the segment is picked again too. So each
  // entry is as likely as any other.
  constexpr int kTries = 48;
  const uint64_t places =
      segments.size() == 1 ? segments[0].segment().places() : Segment::kPlacesMax;
  for (int i = 0; i < kTries; ++i) {
    const Segment segment = segments[ScaleBits(random(), segments.size())].segment();
    const auto number = static_cast<uint32_t>(ScaleBits(random(), places));
    if (number >= segment.places()) continue;
    uint32_t home = 0;
    if (const Segment::Place place = segment.PlaceAt(number, home)) return EntryOf(place.Load());
  }
  // Most segments are empty. Take a random entry of the first one that has any, from a random
  // segment on.
  size_t at = ScaleBits(random(), segments.size());
  while (segments[at].segment().header().count == 0) at = (at + 1) % segments.size();
  const Segment segment = segments[at].segment();
  uint64_t skip = ScaleBits(random(), segment.header().count);
  Entry* picked = nullptr;
  segment.ForAll([&](const Segment::Place& place, uint32_t) {
    if (skip-- == 0) picked = EntryOf(place.Load());
  });
  return picked;
}

Entry* Table::PickExpiring(RandomBits random) {
  constexpr size_t kFew = 16;  // few: less than one entry in so many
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
