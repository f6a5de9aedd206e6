#include "redis_compat/jobs/sweeper.h"

#include <algorithm>

namespace cloakroom {

Sweeper::Sweeper(Clock& clock, Scheduler& scheduler, Shard& shard, LoopMeter& meter,
                 const UpkeepSlices& slices)
    : clock_(clock),
      shard_(shard),
      meter_(meter),
      slices_(slices),
      timer_(scheduler.MakeTimer([this, &scheduler] {
        timer_due_ms_ = 0;
        scheduler.RequestIteration();
      })) {}

void Sweeper::Run(bool served) {
  const TimeMs now = shard_.now();
  if (now == swept_ms_ && !more_) {
    if (served)
      SweepSoon();
    else if (timer_due_ms_ == 0)  // by the shard's clock, the timer has fired too early
      ArmForDue(now);
    return;
  }
  swept_ms_ = now;
  SweepSlice(served);
  if (!more_) ArmForDue(now);
}

void Sweeper::Skip() {
  more_ = false;
  swept_ms_ = 0;
}

// An iteration that served requests gives the sweep a quarter of its duration. The sweep thus keeps
// up with a busy server, and adds little latency under light load.
void Sweeper::SweepSlice(bool served) {
  const int64_t began_us = clock_.MonotonicUs();
  const int64_t limit_us = slices_.LimitUs(began_us, served, kShare);
  int64_t now_us = began_us;
  for (size_t steps = 0; steps < kStepsMax; ++steps) {
    const bool has_freed = shard_.Sweep(kStepUnits);
    // The elements of a deleted value take far less time than a step's fixed cost.
    if (!has_freed) shard_.keys().DrainDetached(kStepDetached);
    const bool has_emptied = SweepTimedOut();
    more_ = !has_freed || !has_emptied;
    now_us = clock_.MonotonicUs();
    if (!more_ || now_us - began_us >= limit_us) break;
  }
  meter_.AddSweep(began_us, now_us, more_);
}

/// Returns false if work remains.
bool Sweeper::SweepTimedOut() {
  constexpr size_t kStepSessions = 32;
  constexpr size_t kStepLogBytes = 64 << 10;
  const SessionSpace& sessions = shard_.keys().sessions();
  if (!sessions.used_remembering() || !shard_.LogsEvictions()) return true;
  if (!shard_.HasLogSpace(kStepLogBytes)) return true;
  const bool is_done =
      timed_out_.Step(sessions, shard_.now(), shard_.steady(), kStepSessions, batch_);
  shard_.Commit(batch_);
  return is_done;
}

// Arms the sweep timer unless it is already due sooner. Restarting the timer in each iteration
// would cost more than a spurious wakeup.
void Sweeper::Arm(TimeMs delay_ms) {
  const TimeMs due = shard_.steady() + delay_ms;
  if (timer_due_ms_ != 0 && timer_due_ms_ <= due) return;
  timer_due_ms_ = due;
  timer_->Start(delay_ms);
}

void Sweeper::ArmForDue(TimeMs now) {
  const TimeMs due = shard_.keys().NextDue();
  if (due != kNoDeadline && !shard_.time_held()) Arm(std::max<TimeMs>(due - now, 1));
}

}  // namespace cloakroom
