#pragma once

#include <cstddef>

#include "store/base/check.h"
#include "store/base/random_bits.h"

namespace cloakroom {

/// Two ways to sample `count` distinct elements out of `size`: repeated random picks, which suit
/// small counts, or a single pass that decides for each element (Knuth, TAOCP 3.4.2, algorithm S).

/// Whether random picks are the better method. At most one pick in three is then a repeat.
[[nodiscard]] inline bool IsSmallPart(size_t count, size_t size) { return count <= size / 3; }

/// Calls `pick`, which returns true for a new element, until it has found `count`. Returns
/// false if picks repeat far more often than expected, which can happen because they are only
/// nearly uniform. Algorithm S does not have this weakness.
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

  [[nodiscard]] bool Take(RandomBits random) {
    DCHECK(left_ > 0);
    const bool take = wanted_ == left_ || (wanted_ > 0 && ScaleBits(random(), left_) < wanted_);
    --left_;
    if (take) --wanted_;
    return take;
  }

 private:
  size_t wanted_;
  size_t left_;
};

}  // namespace cloakroom
