#pragma once

#include <cstdint>
#include <string_view>

#include "redis_compat/command/latency.h"
#include "redis_compat/command/server_control.h"
#include "store/env/clock.h"

namespace cloakroom {

/// Measures the turns of the event loop, and their upkeep. A turn lasts from the first event after
/// a wait until the loop may wait again. So it includes reading, executing, writing and upkeep. If
/// the loop continues without a wait, the poll between two turns counts as well.
///
/// It also measures how much processor time a turn has used, to some 50 us, because the kernel may
/// give the core to other threads. This costs two readings of the monotonic clock a turn, and none
/// a command. Reading the thread's processor time is a system call. It happens when a turn lasts
/// longer than the most processor time of any turn, and at the beginning of a turn once in kMarkUs
/// of work.
class LoopMeter {
 public:
  /// How much work may lie between the last reading of the thread's processor time and a turn.
  static constexpr int64_t kMarkUs = 250;

  /// `events` gets the slices of upkeep that took long. nullptr: nobody does.
  explicit LoopMeter(Clock& clock, LatencyEvents* events = nullptr)
      : clock_(clock), events_(events) {}

  /// Begins a turn if the loop has waited. Called for each event.
  void Wake() {
    if (since_us_ < 0) Begin(clock_.MonotonicUs());
  }
  /// When the current turn began, by the monotonic clock. A turn must be under way.
  [[nodiscard]] int64_t since_us() const { return since_us_; }

  /// Counts a slice of upkeep in the current turn.
  void AddUpkeep(int64_t began_us, int64_t ended_us) { AddSlice("upkeep", ended_us - began_us); }

  /// Counts a slice of upkeep that swept the keyspace.
  ///   cut  whether the slice has ended with more to sweep
  void AddSweep(int64_t began_us, int64_t ended_us, bool cut);

  /// Ends the turn.
  ///   commands  how many requests it has executed
  ///   goes_on   whether the next turn begins without a wait
  void TurnEnded(uint32_t commands, bool goes_on);

  [[nodiscard]] const LoopMetrics& metrics() const { return metrics_; }
  /// Clears the metrics. Of the current turn, only the processor time from now on counts.
  void Reset();

 private:
  static constexpr int64_t kWaitUs = 5;  // processor time for going to sleep and waking up

  void AddSlice(std::string_view event, int64_t span_us);
  void Begin(int64_t now_us);
  void NoteCpu(int64_t span_us);
  void Mark();

  Clock& clock_;
  LatencyEvents* const events_;
  int64_t since_us_ = -1;  // -1: the loop waits
  int64_t waits_us_ = 0;   // when the last turn ended
  int64_t upkeep_us_ = 0;  // upkeep in the current turn
  // The mark is the last reading of the thread's processor time. since_mark_us_ is about how much
  // the thread has used between the mark and the current turn. At first there is no mark.
  int64_t marked_cpu_us_ = 0;
  int64_t since_mark_us_ = kMarkUs;
  LoopMetrics metrics_;
};

}  // namespace cloakroom
