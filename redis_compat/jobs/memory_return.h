#pragma once

#include <memory>

#include "redis_compat/connections/loop_meter.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/process.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Gives freed memory back to the kernel, a little every few milliseconds. A larger part at a time
/// would hold up clients.
class MemoryReturn {
 public:
  MemoryReturn(Clock& clock, Scheduler& scheduler, Process& process, LoopMeter& meter);

  /// Gives back the first part and goes on by itself. Does nothing if that is under way. Called ten
  /// times a second.
  ///   later  the first part waits too, because the turn is long enough without it
  void Begin(bool later);

 private:
  static constexpr TimeMs kPauseMs = 5;

  void Step();

  Process& process_;
  std::unique_ptr<Timer> timer_;
  bool more_ = false;  // whether timer_ is to give back another part
};

}  // namespace cloakroom
