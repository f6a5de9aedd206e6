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

/// Maps users to the places of their sessions, in seven bytes each. It is a bag of pairs: a user's
/// position, of which 16 bits are stored, and a session's brief position. So a lookup may sometimes
/// return the session of another user. The caller must look at the session, which names its owner.
///
/// The pairs of a slot are stored in leaves. A slot has one leaf while it has few pairs. Then the
/// number of leaves grows by linear hashing (Litwin, 1980), which splits one leaf at a time. A leaf
/// is an entry of a table. Its key is the slot (u16) and the leaf's number (varint). Its value is
///
///   pairs: tag u16 | brief bits u32 [| slot u16]     up to three free places (tag 0) at the end
///
/// A session may be in another slot than its user, if its token was made elsewhere. Its pair is in
/// a leaf whose key has the highest bit of the slot set, and includes the session's slot.
class UserRefs {
 public:
  /// `seed` keys the positions of the leaves, and must outlive this object.
  explicit UserRefs(const uint64_t* seed);

  /// Adds a pair. Returns how many pairs may be the user's, including this one.
  size_t Add(const Position& user, const Position& session);
  /// Removes a pair, which must have been added.
  void Remove(const Position& user, const Position& session);
  /// Appends the places of what may be the user's sessions. O(pairs in a leaf).
  void Find(const Position& user, std::vector<BriefPosition>& out) const;

  /// The users of a slot have an order that no split or merge of leaves changes. It depends on the
  /// seed, and several users may have the same number.
  static constexpr uint32_t kOrders = 1 << 16;
  [[nodiscard]] static uint16_t OrderOf(const Position& user);
  /// Visits the pairs of the users of `slot` whose order is at least `from` and below the result.
  /// O(pairs in a leaf).
  uint32_t Scan(uint16_t slot, uint32_t from,
                FunctionRef<void(uint16_t order, const BriefPosition& place)> visit) const;

  /// Prefetch in two steps, as Table does, for all users of `slot`. Does nothing if the slot has
  /// several leaves.
  void PrefetchBucket(uint16_t slot) const;
  void PrefetchEntry(uint16_t slot) const;

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] Table::Memory memory() const;
  bool Compact(size_t budget) { return table_.Compact(budget); }
  /// Frees about `budget` leaves. True: none is left.
  bool Drain(size_t budget);

 private:
  struct Slot {
    uint32_t pairs = 0;
    uint32_t leaves = 0;
  };
  /// The pairs of one slot whose sessions are in the same slot, or those whose sessions are not.
  struct Group {
    uint16_t id;  // with which the keys of its leaves begin
    size_t pair_bytes;
    Slot& slot;
  };

  [[nodiscard]] Group GroupOf(uint16_t slot, bool far);
  [[nodiscard]] KeyRef Ref(uint16_t group, uint32_t leaf) const;
  [[nodiscard]] static Position Locate(const void* seed, std::string_view key);
  void FindIn(const Slot* slots, const Position& user, bool far,
              std::vector<BriefPosition>& out) const;
  [[nodiscard]] std::string PairsOf(const Group& group, uint32_t leaf) const;
  void Write(const Group& group, uint32_t leaf, std::string_view pairs);
  void Grow(const Group& group);
  void Shrink(const Group& group);

  const uint64_t* seed_;
  Table table_;
  std::unique_ptr<Slot[]> near_;  // by slot; made with the first pair
  std::unique_ptr<Slot[]> far_;
  size_t size_ = 0;
  mutable std::array<char, sizeof(uint16_t) + kVarintBytesMax> key_{};  // the key of the newest Ref
};

}  // namespace cloakroom
