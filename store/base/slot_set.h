#pragma once

#include <bitset>

#include "store/base/hash.h"

namespace cloakroom {

/// Slots below kSlotCount are key slots. The friendships of the users in slot n are in the friend
/// slot kSlotCount + n, so that a different shard can own them.
inline constexpr uint32_t kAllSlotCount = 2 * kSlotCount;

/// A set of key slots and friend slots.
using SlotSet = std::bitset<kAllSlotCount>;

[[nodiscard]] inline SlotSet KeySlotsOf(const SlotSet& slots) {
  return slots << kSlotCount >> kSlotCount;
}

/// The friend slots in `slots`, renumbered as their key slots.
[[nodiscard]] inline SlotSet FriendSlotsOf(const SlotSet& slots) { return slots >> kSlotCount; }

/// The size of `slots`, counting a key slot and its friend slot as one.
[[nodiscard]] inline size_t CountSlotNumbers(const SlotSet& slots) {
  return (KeySlotsOf(slots) | FriendSlotsOf(slots)).count();
}

}  // namespace cloakroom
