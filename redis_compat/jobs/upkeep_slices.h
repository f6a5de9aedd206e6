#pragma once

#include <cstdint>

#include "redis_compat/connections/loop_meter.h"
#include "store/base/function_ref.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Does upkeep in slices, so that no client waits long for it. Upkeep is what a server does besides
/// answering, such as freeing expired entries or saving an image. Time limits a slice, not a count
/// of steps, because some steps take much longer than others.
class UpkeepSlices {
 public:
  /// The bounds of a slice's limit in a turn that has served requests.
  static constexpr int64_t kMinUs = 30;
  static constexpr int64_t kMaxUs = 200;
  /// The limit in a turn that has served none. It is short because a request may arrive meanwhile.
  static constexpr int64_t kIdleUs = 50;

  UpkeepSlices(Clock& clock, LoopMeter& meter) : clock_(clock), meter_(meter) {}

  /// The limit of a slice that begins at `began_us`. A slice may exceed it by one step.
  ///   served  whether the turn has served requests
  ///   share   the limit is 1 / share of the time that the turn has taken so far, within the bounds
  [[nodiscard]] int64_t LimitUs(int64_t began_us, bool served, int64_t share) const;

  /// Calls `step` until it returns false or the slice is over.
  ///   returns  whether there is more to do
  bool Run(bool served, FunctionRef<bool()> step);

 private:
  static constexpr int64_t kShare = 2;

  Clock& clock_;
  LoopMeter& meter_;
};

}  // namespace cloakroom
