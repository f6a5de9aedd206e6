#pragma once

#include <cstddef>

#include "store/base/check.h"
#include "store/base/random_bits.h"

namespace cloakroom {

/// Two ways to draw `count` different elements out of `size`. Picking until enough of them differ
/// is good if few are wanted. The other way is one walk that decides for each element (Knuth, TAOCP
/// 3.4.2, algorithm S).

/// Whether picking is the better way. Then at most one pick in three meets an element again.
[[nodiscard]] inline bool IsSmallPart(size_t count, size_t size) { return count <= size / 3; }

/// Calls `pick` until it has returned true `count` times, which means that it has met a new
/// element. Gives up and returns false if picks repeat themselves far more often than expected.
/// Picks are only nearly uniform. The walk does not have this weakness.
template <typename Pick>
[[nodiscard]] bool PickDistinct(size_t count, Pick&& pick) {
  constexpr size_t kTriesEach = 8;
  size_t left = count;
  for (size_t tries = count * kTriesEach; left > 0 && tries > 0; --tries) {
    if (pick()) --left;
  }
  return left == 0;
}

/// Algorithm S. Call Take once for each of `size` elements. It returns true for exactly min(count,
/// size) of them.
class SelectionSampler {
 public:
  SelectionSampler(size_t count, size_t size) : wanted_(count < size ? count : size), left_(size) {}

  [[nodiscard]] bool Take(DrawBits draw) {
    DCHECK(left_ > 0);
    const bool take = wanted_ == left_ || (wanted_ > 0 && ScaleBits(draw(), left_) < wanted_);
    --left_;
    if (take) --wanted_;
    return take;
  }

 private:
  size_t wanted_;
  size_t left_;
};

}  // namespace cloakroom
