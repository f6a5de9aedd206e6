#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "store/base/check.h"
#include "store/base/hash.h"
#include "store/base/position.h"

namespace cloakroom {

/// The position of a key in a database: its slot and a keyed hash.
[[nodiscard]] inline Position LocateKey(std::string_view key, uint64_t hash_seed) {
  return {SlotOf(key), HashBytes(key, hash_seed)};
}

/// Yields the positions of a record's keys, in order. A primary passes those of its batch as
/// `known`. If `known` is empty, the keys are hashed here.
class KeyPositions {
 public:
  KeyPositions(uint64_t hash_seed, std::span<const Position> known)
      : hash_seed_(hash_seed), known_(known), hash_(known.empty()) {}

  KeyRef Of(std::string_view key) {
    const KeyRef ref{key, hash_ ? LocateKey(key, hash_seed_) : Take()};
    DCHECK(ref.position == LocateKey(key, hash_seed_));
    return ref;
  }
  /// Skips the position of an op that names no key of a database.
  void Skip() {
    if (!hash_) (void)Take();
  }

 private:
  Position Take() {
    CHECK(!known_.empty());
    const Position position = known_.front();
    known_ = known_.subspan(1);
    return position;
  }

  const uint64_t hash_seed_;
  std::span<const Position> known_;
  const bool hash_;
};

}  // namespace cloakroom
