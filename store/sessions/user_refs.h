#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/coding.h"
#include "store/base/function_ref.h"
#include "store/base/position.h"
#include "store/table/table.h"

namespace cloakroom {

/// Maps users to the positions of their sessions, in seven bytes per session. It is a multiset
/// of pairs: 16 bits of the user's position (the tag), and the session's BriefPosition. Tags
/// can collide, so the caller must check the user of each session that a lookup returns.
///
/// The pairs of a slot are stored in leaves. A slot has one leaf while it has few pairs. Then the
/// number of leaves grows by linear hashing (Litwin, 1980), which splits one leaf at a time. A leaf
/// is an entry of a table. Its key is the slot (u16) and the leaf's number (varint). Its value is
///
///   pairs: tag u16 | brief bits u32 [| slot u16]     up to three unused pairs (tag 0) at the end
///
/// A session with an externally generated token may be outside its user's slot. Its pair then
/// includes the session's slot, and is in a leaf whose key has the slot's highest bit set.
class UserRefs {
 public:
  /// `seed` keys the positions of the leaves, and must outlive this object.
  explicit UserRefs(const uint64_t* seed);

  /// Adds a pair. Returns how many pairs may be the user's, including this one.
  size_t Add(const Position& user, const Position& session);
  /// Removes a pair, which must have been added.
  void Remove(const Position& user, const Position& session);
  /// Appends the positions of the user's candidate sessions. O(pairs in a leaf).
  void Find(const Position& user, std::vector<BriefPosition>& out) const;

  /// Users have a scan order within their slot that is stable across leaf splits and merges. It
  /// depends on the seed, and several users may share an order number.
  static constexpr uint32_t kOrders = 1 << 16;
  [[nodiscard]] static uint16_t OrderOf(const Position& user);
  /// Visits the pairs in `slot` whose order is in [from, return value). O(pairs in a leaf).
  uint32_t Scan(uint16_t slot, uint32_t from,
                FunctionRef<void(uint16_t order, const BriefPosition& place)> visit) const;

  /// Prefetch in two steps, as Table does, for all users of `slot`. Does nothing if the slot has
  /// several leaves.
  void PrefetchBucket(uint16_t slot) const;
  void PrefetchEntry(uint16_t slot) const;

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] Table::Memory memory() const;
  bool Compact(size_t budget) { return table_.Compact(budget); }
  /// Frees about `budget` leaves. Returns true when none is left.
  bool Drain(size_t budget);

 private:
  struct Slot {
    uint32_t pairs = 0;
    uint32_t leaves = 0;
  };
  /// One slot's pairs: either those whose sessions are in that slot, or those in other slots.
  struct Group {
    uint16_t id;  // the key prefix of its leaves
    size_t pair_bytes;
    Slot& slot;
  };

  [[nodiscard]] Group GroupOf(uint16_t slot, bool remote);
  [[nodiscard]] KeyRef Ref(uint16_t group, uint32_t leaf) const;
  [[nodiscard]] static Position Locate(const void* seed, std::string_view key);
  void FindIn(const Slot* slots, const Position& user, bool remote,
              std::vector<BriefPosition>& out) const;
  [[nodiscard]] std::string PairsOf(const Group& group, uint32_t leaf) const;
  void Write(const Group& group, uint32_t leaf, std::string_view pairs);
  void Grow(const Group& group);
  void Shrink(const Group& group);

  const uint64_t* seed_;
  Table table_;
  std::unique_ptr<Slot[]> near_;  // by slot; allocated with the first pair
  std::unique_ptr<Slot[]> remote_;
  size_t size_ = 0;
  mutable std::array<char, sizeof(uint16_t) + kVarintBytesMax> key_{};  // the key of the newest Ref
};

}  // namespace cloakroom
