#pragma once

#include <cstdint>

#include "redis_compat/connections/loop_meter.h"
#include "store/base/function_ref.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Runs background work, such as freeing expired entries or saving a snapshot, in short slices so
/// that no client waits long. Slices are limited by time, because steps vary widely in cost.
class UpkeepSlices {
 public:
  /// The bounds of a slice's time limit in an iteration that has served requests.
  static constexpr int64_t kMinUs = 30;
  static constexpr int64_t kMaxUs = 200;
  /// The limit in an idle iteration. It is short because a request may arrive meanwhile.
  static constexpr int64_t kIdleUs = 50;

  UpkeepSlices(Clock& clock, LoopMeter& meter) : clock_(clock), meter_(meter) {}

  /// The limit of a slice that begins at `began_us`. A slice may exceed it by one step.
  ///   served  whether this iteration has served requests
  ///   share   the limit is 1/share of the iteration's duration so far, within the bounds
  [[nodiscard]] int64_t LimitUs(int64_t began_us, bool served, int64_t share) const;

  /// Calls `step` until it returns false or the slice is over. Returns whether work remains.
  bool Run(bool served, FunctionRef<bool()> step);

 private:
  static constexpr int64_t kShare = 2;

  Clock& clock_;
  LoopMeter& meter_;
};

}  // namespace cloakroom
