#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// A one-shot timer. Destroying it cancels it.
class Timer {
 public:
  virtual ~Timer() = default;

  /// Fires after `delay_ms` >= 0, replacing any earlier start. 0 means the next loop iteration.
  virtual void Start(TimeMs delay_ms) = 0;

  /// Fires after at most `period_ms` > 0. Such timers are coalesced where possible, so that an idle
  /// process wakes less often.
  virtual void StartRound(TimeMs period_ms) { Start(period_ms); }

  /// Like Start(0), but the loop may first process ready input for a fraction of a millisecond, so
  /// that several iterations share one write. It never waits for input.
  virtual void StartAfterInput() { Start(0); }

  virtual void Stop() = 0;
};

/// The event loop. Its callbacks never run concurrently.
class Scheduler {
 public:
  virtual ~Scheduler() = default;

  /// Creates a timer that calls `fire` from the loop, never from within Start.
  [[nodiscard]] virtual std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) = 0;

  /// Sets the single per-iteration callback, which runs after each poll has delivered its network
  /// events. If it returns true, it has more work and the next poll does not block. An empty
  /// function removes the callback.
  virtual void SetIteration(std::function<bool()> iteration) = 0;

  /// Schedules the per-iteration callback without waiting for network input, e.g. from a timer.
  virtual void RequestIteration() = 0;

  /// Runs `work` on another thread, if the loop has one. `work` must not access state that the loop
  /// modifies, and may outlive the caller.
  virtual void Offload(std::function<void()> work) { std::exchange(work, nullptr)(); }

  /// Sets the maximum pause before a poll, which must be below a second. The loop pauses only when
  /// many peers send small requests, to batch more of them per poll. 0 disables pauses.
  virtual void SetPollPause(uint32_t pause_us) = 0;
};

}  // namespace cloakroom
