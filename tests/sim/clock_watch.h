#pragma once

#include <cstdlib>
#include <string>

#include "store/persistence/clock_file.h"
#include "store/shard/shard.h"
#include "store/shard/store_clock.h"
#include "tests/support/manual_clock.h"
#include "tests/support/sim_disk.h"

namespace cloakroom {

/// Knows whether the next process must know the right time after one has ended. If only the process
/// ended, the machine's monotonic clock tells how long. If the machine restarted, only the wall
/// clock does. It may be wrong, because somebody has set it, and a power cut came before the clock
/// file noted that.
class ClockWatch {
 public:
  /// Call this before a process ends.
  void NoteEnd(const Shard& shard, ManualClock& machine) {
    const int64_t now_us = machine.BootUs() + shard.clock().state().boot_offset_us;
    ahead_ms_ = machine.WallMs() - now_us / 1000;
  }
  /// Call this after the process has ended.
  ///   disk   holds what has survived
  ///   power  whether the machine lost its power, too
  void NoteEnded(SimDisk& disk, const std::string& directory, ManualClock& machine, bool power) {
    if (power) machine.Reboot();
    const Result<StoreClock::State> kept = ClockFile::Load(disk, directory);
    counted_ = kept && kept->boot == machine.BootId();
    known_ = known_ && (counted_ || (kept && std::abs(kept->wall_offset_ms - ahead_ms_) <= kOffMs));
  }
  /// Call this when the wall clock was set while there was no process.
  void NoteStep() { stepped_ = true; }

  /// Call this when the next process has shown its time. Returns whether that must be right.
  [[nodiscard]] bool Settle() {
    const bool known = known_ && (counted_ || !stepped_);
    known_ = true;
    stepped_ = false;
    return known;
  }
  /// Whether the machine's monotonic clock has run since the last process.
  [[nodiscard]] bool counted() const { return counted_; }

  static constexpr TimeMs kOffMs = 2 * StoreClock::kOffMaxMs;

 private:
  TimeMs ahead_ms_ = 0;
  bool counted_ = false;  // whether the machine's monotonic clock has run since the last process
  bool known_ = true;
  bool stepped_ = false;
};

/// A random step for the wall clock, forward or back: milliseconds, hours or years.
template <typename Random>
[[nodiscard]] TimeMs DrawClockStep(Random& random) {
  const auto span = static_cast<TimeMs>(random.Below(uint64_t{2} << random.Below(36)));
  return random.Below(2) == 0 ? span : -span;
}

}  // namespace cloakroom
