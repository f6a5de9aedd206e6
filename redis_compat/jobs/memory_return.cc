#include "redis_compat/jobs/memory_return.h"

namespace cloakroom {

MemoryReturn::MemoryReturn(Clock& clock, Scheduler& scheduler, Process& process, LoopMeter& meter)
    : process_(process), timer_(scheduler.MakeTimer([this, &clock, &scheduler, &meter] {
        meter.Wake();
        const int64_t began_us = clock.MonotonicUs();
        Step();
        meter.AddUpkeep(began_us, clock.MonotonicUs());
        // Request an iteration, so that the loop meter does not count the next idle wait as work.
        scheduler.RequestIteration();
      })) {}

void MemoryReturn::Begin(bool later) {
  if (more_) return;
  if (!later) return Step();
  more_ = true;
  timer_->Start(kPauseMs);
}

void MemoryReturn::Step() {
  more_ = process_.ReturnMemory();
  if (more_) timer_->Start(kPauseMs);
}

}  // namespace cloakroom
