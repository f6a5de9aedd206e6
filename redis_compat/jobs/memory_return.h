#pragma once

#include <memory>

#include "redis_compat/connections/loop_meter.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/process.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Returns freed memory to the kernel in small steps a few milliseconds apart, because larger steps
/// would delay clients.
class MemoryReturn {
 public:
  MemoryReturn(Clock& clock, Scheduler& scheduler, Process& process, LoopMeter& meter);

  /// Starts returning memory, unless that is in progress. Called ten times a second.
  ///   later  defers the first step too, because the iteration is already long
  void Begin(bool later);

 private:
  static constexpr TimeMs kPauseMs = 5;

  void Step();

  Process& process_;
  std::unique_ptr<Timer> timer_;
  bool more_ = false;  // whether timer_ will run another step
};

}  // namespace cloakroom
