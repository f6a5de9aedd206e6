#include "redis_compat/jobs/upkeep_slices.h"

#include <algorithm>

namespace cloakroom {

int64_t UpkeepSlices::LimitUs(int64_t began_us, bool served, int64_t share) const {
  if (!served) return kIdleUs;
  return std::clamp((began_us - meter_.since_us()) / share, kMinUs, kMaxUs);
}

bool UpkeepSlices::Run(bool served, FunctionRef<bool()> step) {
  const int64_t began_us = clock_.MonotonicUs();
  const int64_t limit_us = LimitUs(began_us, served, kShare);
  bool more = true;
  int64_t now_us = began_us;
  while (more && now_us - began_us < limit_us) {
    more = step();
    now_us = clock_.MonotonicUs();
  }
  meter_.AddUpkeep(began_us, now_us);
  return more;
}

}  // namespace cloakroom
