#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "redis_compat/connections/loop_meter.h"
#include "redis_compat/jobs/upkeep_slices.h"
#include "store/base/time.h"
#include "store/env/clock.h"
#include "store/env/scheduler.h"
#include "store/shard/shard.h"

namespace cloakroom {

/// Sweeps a shard: frees what has expired or was set aside, one slice a turn. It sweeps once a
/// millisecond, which is the resolution of the shard's clock, and in each turn while there is more
/// to free. A timer asks for a turn when the next entry expires.
class Sweeper {
 public:
  Sweeper(Clock& clock, Scheduler& scheduler, Shard& shard, LoopMeter& meter,
          const UpkeepSlices& slices);

  /// Sweeps a slice if it is time to. Called at the end of each turn, behind its commands.
  ///   served  whether the turn has served requests
  void Run(bool served);
  /// Called instead of Run while nothing may change. The next Run sweeps.
  void Skip();
  /// Asks for a turn within kSoonMs, for what may have become free without being known to expire.
  void SweepSoon() { Arm(kSoonMs); }
  /// Whether the last slice has left more to free, so that the next turn should begin at once.
  [[nodiscard]] bool more() const { return more_; }

 private:
  static constexpr TimeMs kSoonMs = 20;
  static constexpr int64_t kShare = 4;      // of a turn's time, for a slice
  static constexpr size_t kStepUnits = 8;   // units of sweeping between two readings of the clock
  static constexpr size_t kStepsMax = 256;  // in a slice, however fast they are

  void SweepSlice(bool served);
  void Arm(TimeMs delay_ms);
  void ArmForDue(TimeMs now);

  Clock& clock_;
  Shard& shard_;
  LoopMeter& meter_;
  const UpkeepSlices& slices_;
  std::unique_ptr<Timer> timer_;
  TimeMs timer_due_ms_ = 0;  // when timer_ fires; 0: it is stopped
  TimeMs swept_ms_ = 0;      // store time of the last slice
  bool more_ = false;
};

}  // namespace cloakroom
