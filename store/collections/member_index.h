#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "store/base/prefetch.h"
#include "store/collections/item_tree.h"

namespace cloakroom {

/// Maps a member's hash to its leaf in a sorted set's tree. It stores neither members nor scores,
/// and uses about 11 bytes per member.
///
/// It grows and shrinks one bucket at a time (linear hashing). Bucket b holds the hashes whose low
/// bits equal b. Buckets that have been split use one more bit than the others.
class MemberIndex {
 public:
  struct Slot {
    uint32_t hash;
    ItemTree::LeafId leaf;
    friend bool operator==(const Slot&, const Slot&) = default;
  };

  /// The bucket for `hash`, which also holds other hashes. Valid until the index changes.
  [[nodiscard]] std::span<const Slot> BucketOf(uint32_t hash) const {
    return buckets_[hash & MaskOf(hash)];
  }
  /// The cursor after `cursor`, or 0 after the last bucket. A full scan visits every slot that is
  /// present throughout, even if the index is resized.
  [[nodiscard]] uint32_t After(uint32_t cursor) const;

  /// Prefetch in two steps, for a later change: first the head of a bucket, then its slots.
  void PrefetchHead(uint32_t hash) const { Prefetch(&buckets_[hash & MaskOf(hash)]); }
  void PrefetchSlots(uint32_t hash) const {
    const std::span<const Slot> slots = BucketOf(hash);
    for (size_t at = 0; at < slots.size(); at += 8) Prefetch(&slots[at]);
    if (!slots.empty()) Prefetch(&slots.back());
  }

  /// Replaces the slots with those of `other`.
  void CopyFrom(const MemberIndex& other);
  void Add(const Slot& slot);
  /// Precondition: the index has `slot`.
  void Remove(const Slot& slot);
  /// Changes the leaf of `slot`. Precondition: the index has `slot`.
  void Move(const Slot& slot, uint32_t leaf);
  /// Frees the buckets of about `slots` in a discarded index, which can only be drained afterwards.
  void Drain(size_t slots);

  [[nodiscard]] size_t memory_bytes() const {
    return bucket_count_ * sizeof(Bucket) + capacity_ * sizeof(Slot);
  }

 private:
  using Bucket = std::vector<Slot>;

  [[nodiscard]] uint32_t MaskOf(uint32_t hash) const;
  void Reserve(Bucket& bucket, size_t slots);
  void Grow();
  void Shrink();

  std::deque<Bucket> buckets_ = std::deque<Bucket>(1);
  size_t bucket_count_ = 1;  // a deque computes its size slowly
  size_t size_ = 0;
  size_t capacity_ = 0;  // summed over all buckets
};

}  // namespace cloakroom
