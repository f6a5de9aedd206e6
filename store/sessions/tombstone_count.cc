#include "store/sessions/tombstone_count.h"

#include <algorithm>
#include <bit>

namespace cloakroom {

void TombstoneCount::Add(uint64_t count, TimeMs until, TimeMs now) {
  if (until <= now) return;
  const auto step_ms = static_cast<TimeMs>(
      std::bit_floor(static_cast<uint64_t>(std::max<TimeMs>((until - now) / 16, 1))));
  total_ = At(now) + count;
  by_end_[(until + step_ms - 1) / step_ms * step_ms] += count;
}

uint64_t TombstoneCount::At(TimeMs now) {
  for (; !by_end_.empty() && by_end_.begin()->first <= now; by_end_.erase(by_end_.begin()))
    total_ -= by_end_.begin()->second;
  return total_;
}

}  // namespace cloakroom
