#include "store/collections/member_index.h"

#include <algorithm>
#include <bit>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr size_t kBucketSlotsMax = 16;  // the upper limit on the average bucket size
constexpr size_t kBucketSlotsMin = 6;
constexpr size_t kSlotStep = 4;

}  // namespace

uint32_t MemberIndex::MaskOf(uint32_t hash) const {
  const auto mask = static_cast<uint32_t>(std::bit_ceil(bucket_count_) - 1);
  const uint32_t upper_half = (hash | ~(mask >> 1)) & mask;
  return upper_half < bucket_count_ ? mask : mask >> 1;
}

// Increments the cursor in reverse bit order, so that the two halves of a split bucket are visited
// consecutively.
uint32_t MemberIndex::After(uint32_t cursor) const {
  const uint32_t mask = MaskOf(cursor);
  cursor &= mask;
  uint32_t bit = mask - (mask >> 1);
  for (; (cursor & bit) != 0; bit >>= 1) cursor ^= bit;
  return cursor | bit;
}

/// Reserves capacity for `slots` in a bucket, with little slack.
void MemberIndex::Reserve(Bucket& bucket, size_t slots) {
  Bucket fitted;
  fitted.reserve((slots + kSlotStep - 1) / kSlotStep * kSlotStep);
  fitted.assign(bucket.begin(), bucket.end());
  capacity_ += fitted.capacity() - bucket.capacity();
  bucket.swap(fitted);
}

void MemberIndex::CopyFrom(const MemberIndex& other) {
  *this = other;
  capacity_ = 0;
  for (const Bucket& bucket : buckets_) capacity_ += bucket.capacity();
}

void MemberIndex::Add(const Slot& slot) {
  Bucket& bucket = buckets_[slot.hash & MaskOf(slot.hash)];
  if (bucket.size() == bucket.capacity()) Reserve(bucket, bucket.size() + 1);
  bucket.push_back(slot);
  if (++size_ > kBucketSlotsMax * bucket_count_) Grow();
}

void MemberIndex::Remove(const Slot& slot) {
  Bucket& bucket = buckets_[slot.hash & MaskOf(slot.hash)];
  const auto found = std::find(bucket.begin(), bucket.end(), slot);
  CHECK(found != bucket.end());
  *found = bucket.back();
  bucket.pop_back();
  if (--size_ < kBucketSlotsMin * (bucket_count_ - 1)) Shrink();
}

void MemberIndex::Move(const Slot& slot, uint32_t leaf) {
  Bucket& bucket = buckets_[slot.hash & MaskOf(slot.hash)];
  const auto found = std::find(bucket.begin(), bucket.end(), slot);
  CHECK(found != bucket.end());
  found->leaf = leaf;
}

void MemberIndex::Drain(size_t slots) {
  const size_t left = size_ - std::min(size_, slots);
  for (; size_ > left; --bucket_count_) {
    size_ -= buckets_.back().size();
    capacity_ -= buckets_.back().capacity();
    buckets_.pop_back();
  }
}

void MemberIndex::Grow() {
  const size_t bit = std::bit_floor(bucket_count_);
  Bucket& lower = buckets_[bucket_count_++ - bit];
  const auto moving = std::partition(lower.begin(), lower.end(),
                                     [bit](const Slot& slot) { return (slot.hash & bit) == 0; });
  Bucket& upper = buckets_.emplace_back();
  Reserve(upper, static_cast<size_t>(lower.end() - moving));
  upper.assign(moving, lower.end());
  lower.erase(moving, lower.end());
  Reserve(lower, lower.size());
}

void MemberIndex::Shrink() {
  --bucket_count_;
  const Bucket& upper = buckets_.back();
  Bucket& lower = buckets_[bucket_count_ - std::bit_floor(bucket_count_)];
  Reserve(lower, lower.size() + upper.size());
  lower.insert(lower.end(), upper.begin(), upper.end());
  capacity_ -= upper.capacity();
  buckets_.pop_back();
}

}  // namespace cloakroom
