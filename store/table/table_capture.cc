#include "store/table/table_capture.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/base/prefetch.h"
#include "store/table/table_impl.h"

namespace cloakroom {
namespace {

constexpr size_t kBatch = 48;           // the number of entries prefetched together
constexpr uint32_t kGatherSteps = 256;  // the maximum number of buckets scanned per batch

}  // namespace

TableCapture::TableCapture(Table& table, Sink& sink) : table_(table), sink_(sink) {
  CHECK(table.capture_ == nullptr);
  table.capture_ = this;
  if (table.size() == 0) done_ = true;
}

TableCapture::~TableCapture() { table_.capture_ = nullptr; }

void Table::NotifyCapture(const Position& position) { capture_->BeforeChange(position); }

bool TableCapture::WasHandedOut(const Position& position) const {
  const uint64_t prefix = position.Prefix();
  if (prefix < range_.start) return true;
  if (!in_range_ || !range_.Holds(prefix)) return false;
  const uint32_t bucket = position.Bucket();
  return bucket < bucket_ || (bucket == bucket_ && prefix < prefix_);
}

// All entries at one position are emitted together, so tracking positions is sufficient even if
// keys collide.
void TableCapture::BeforeChange(const Position& position) {
  if (done_ || WasHandedOut(position) || !touched_.Insert(position)) return;
  const Table::Impl& t = *table_.impl_;
  t.index.Search(position, [&](const Entry* entry) {
    if (t.Locate(*entry) == position && !InjectBug(Bug::kMissesOldValue)) sink_.Take(*entry);
    return false;
  });
}

bool TableCapture::Step(size_t& budget) {
  while (!done_ && budget > 0) {
    batch_.clear();
    Gather(std::min(budget, kBatch));
    HandOutBatch();
    budget -= std::min(budget, std::max<size_t>(batch_.size(), 1));
  }
  return done_;
}

// Emits a batch of entries. Lookups in the position set are prefetched, because they miss the CPU
// cache as often as table lookups do.
void TableCapture::HandOutBatch() {
  if (touched_.size() == 0) {
    for (const Entry* const entry : batch_) sink_.Take(*entry);
    return;
  }
  positions_.clear();
  for (const Entry* const entry : batch_) {
    positions_.push_back(table_.impl_->Locate(*entry));
    touched_.Prefetch(positions_.back());
  }
  for (size_t i = 0; i < batch_.size(); ++i)
    if (!touched_.Contains(positions_[i])) sink_.Take(*batch_[i]);
}

// The scan can run ahead of the output, because the table does not change until the batch is
// emitted.
void TableCapture::Gather(size_t wanted) {
  for (uint32_t steps = 0; steps < kGatherSteps && batch_.size() < wanted && !done_; ++steps) {
    if (!in_range_) {
      const IndexWord word = table_.impl_->index.Lookup(range_.start);
      range_.depth = std::max(word.depth(), PrefixRange::DepthOfStart(range_.start));
      if (word.IsEmpty()) {
        NextRange();
        continue;
      }
      in_range_ = true;
      bucket_ = 0;
      prefix_ = range_.start;
    }
    GatherSegment();
  }
}

// The range being scanned keeps its bounds. If its segment splits, each bucket is collected from
// all the new segments, one per step. If segments merge, entries already collected are skipped.
void TableCapture::GatherSegment() {
  const SegmentIndex& index = table_.impl_->index;
  const IndexWord word = index.Lookup(prefix_);
  const uint64_t segment_start = RangeStart(prefix_, word.depth());
  const bool begun = segment_start < prefix_ && prefix_ != range_.start;
  if (word.IsSegment())
    VisitHomeBucket(index, word, range_, bucket_, [&](const Entry& entry) {
      if (begun && index.locator()(entry).Prefix() < prefix_) return;
      const char* const line = reinterpret_cast<const char*>(&entry);
      Prefetch(line);
      Prefetch(line + 64);
      batch_.push_back(&entry);
    });
  if (word.depth() > range_.depth) {
    prefix_ = PrefixRange::After(segment_start, word.depth());
    if (prefix_ != 0 && range_.Holds(prefix_)) return;
  }
  prefix_ = range_.start;
  if (++bucket_ == kHomeBuckets) NextRange();
}

void TableCapture::NextRange() {
  in_range_ = false;
  range_.start = PrefixRange::After(range_.start, range_.depth);
  if (range_.start == 0) done_ = true;
}

}  // namespace cloakroom
