#pragma once

#include <string>
#include <utility>

#include "store/env/clock.h"

namespace cloakroom {

/// A clock that only the test advances.
class ManualClock final : public Clock {
 public:
  [[nodiscard]] TimeMs WallMs() override { return wall_ms_; }
  [[nodiscard]] int64_t MonotonicUs() override {
    ticked_us_ += tick_us_;
    return monotonic_us_ += tick_us_;
  }

  /// Leaves out the time that Tick adds, as the wall clock does. So several machines have the same
  /// time.
  [[nodiscard]] int64_t BootUs() override { return MonotonicUs() - ticked_us_ - booted_us_; }
  [[nodiscard]] std::string BootId() override { return "boot " + std::to_string(boots_); }
  [[nodiscard]] bool IsSynchronised() override { return synchronised_; }

  void Advance(TimeMs span_ms) {
    wall_ms_ += span_ms;
    monotonic_us_ += span_ms * 1000;
  }
  /// Restarts the machine. Its wall clock continues. `synchronised` tells whether it is correct.
  void Reboot(bool synchronised = true) {
    booted_us_ = monotonic_us_ - ticked_us_;
    ++boots_;
    synchronised_ = synchronised;
  }
  void Synchronise() { synchronised_ = true; }
  /// Sets the wall clock alone.
  void JumpWall(TimeMs span_ms) { wall_ms_ += span_ms; }

  [[nodiscard]] int64_t ThreadCpuUs() override { return monotonic_us_ - lost_us_; }
  /// Lets time pass while the processor works for other threads.
  void Preempt(TimeMs span_ms) {
    Advance(span_ms);
    lost_us_ += span_ms * 1000;
  }
  /// From now on each reading advances the monotonic clock by `us`, as if the work between two
  /// readings took that long.
  void Tick(int64_t us) { tick_us_ = us; }
  /// Ends Tick, and takes back the time that it has added. Returns that time.
  int64_t Untick() {
    tick_us_ = 0;
    monotonic_us_ -= ticked_us_;
    return std::exchange(ticked_us_, 0);
  }

 private:
  int64_t tick_us_ = 0;
  int64_t ticked_us_ = 0;
  int64_t lost_us_ = 0;
  int64_t booted_us_ = 0;
  int boots_ = 1;
  bool synchronised_ = true;
  TimeMs wall_ms_ = 1'700'000'000'000;
  int64_t monotonic_us_ = 1'000'000;
};

}  // namespace cloakroom
