#pragma once

#include <bitset>

#include "store/base/hash.h"

namespace cloakroom {

/// The friendships of the users of slot n count as slot kSlotCount + n, so that they can have
/// another owner than everything else. These are the friend slots, and the others the key slots.
inline constexpr uint32_t kAllSlotCount = 2 * kSlotCount;

/// A set of key slots and friend slots.
using SlotSet = std::bitset<kAllSlotCount>;

/// The key slots of a set.
[[nodiscard]] inline SlotSet KeySlotsOf(const SlotSet& slots) {
  return slots << kSlotCount >> kSlotCount;
}

/// The friend slots of a set, each by the number of its key slot.
[[nodiscard]] inline SlotSet FriendSlotsOf(const SlotSet& slots) { return slots >> kSlotCount; }

/// How many slots a set has, if a key slot and its friend slot count as one.
[[nodiscard]] inline size_t CountSlotNumbers(const SlotSet& slots) {
  return (KeySlotsOf(slots) | FriendSlotsOf(slots)).count();
}

}  // namespace cloakroom
