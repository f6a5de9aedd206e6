#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/jobs/upkeep_slices.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"
#include "store/operations/sessions/timed_out.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Frees a shard's expired and lazily deleted data, and the fields of timed-out devices, one slice
/// per iteration. Runs once per millisecond, the resolution of the shard's clock, and in every
/// iteration while there is a backlog. A timer schedules an iteration for the next expiry.
class Sweeper {
 public:
  Sweeper(Clock& clock, Scheduler& scheduler, Shard& shard, LoopMeter& meter,
          const UpkeepSlices& slices);

  /// Sweeps a slice if one is due. Called at the end of each iteration, after its commands.
  ///   served  whether this iteration has served requests
  void Run(bool served);
  /// Called instead of Run while the state must not change. The next Run sweeps.
  void Skip();
  /// Schedules an iteration within kSoonMs, for garbage that has no known expiry time.
  void SweepSoon() { Arm(kSoonMs); }
  /// Whether the last slice left a backlog, so that the next iteration should start at once.
  [[nodiscard]] bool more() const { return more_; }

 private:
  static constexpr TimeMs kSoonMs = 20;
  static constexpr int64_t kShare = 4;     // a slice gets 1/kShare of an iteration's time
  static constexpr size_t kStepUnits = 8;  // units of work between clock readings
  static constexpr size_t kStepDetached = 256;
  static constexpr size_t kStepsMax = 256;  // per slice, however fast the steps are

  void SweepSlice(bool served);
  [[nodiscard]] bool SweepTimedOut();
  void Arm(TimeMs delay_ms);
  void ArmForDue(TimeMs now);

  Clock& clock_;
  Shard& shard_;
  LoopMeter& meter_;
  const UpkeepSlices& slices_;
  std::unique_ptr<Timer> timer_;
  TimedOutSweep timed_out_;
  WriteBatch batch_;
  TimeMs timer_due_ms_ = 0;  // when timer_ fires; 0: it is stopped
  TimeMs swept_ms_ = 0;      // store time of the last slice
  bool more_ = false;
};

}  // namespace cloakroom
