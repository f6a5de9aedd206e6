#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// Fires once after a delay, unless it is stopped or started again before. Its destructor stops it.
class Timer {
 public:
  virtual ~Timer() = default;

  /// Fires after `delay_ms` >= 0. Cancels an earlier start. 0: in the next iteration of the loop.
  virtual void Start(TimeMs delay_ms) = 0;

  /// Fires after at most `period_ms` > 0. Timers that are started in this way fire together where
  /// that is possible, so that an idle process wakes less often.
  virtual void StartRound(TimeMs period_ms) { Start(period_ms); }

  /// Like Start(0), but a loop that has input ready may process that first, for a fraction of a
  /// millisecond. It never waits for input. This lets the output of several turns share one write.
  virtual void StartAfterInput() { Start(0); }

  virtual void Stop() = 0;
};

/// The event loop of the process's only thread.
class Scheduler {
 public:
  virtual ~Scheduler() = default;

  /// Makes a timer. It calls `fire` from the loop, never within Start.
  [[nodiscard]] virtual std::unique_ptr<Timer> MakeTimer(std::function<void()> fire) = 0;

  /// Sets the function that runs once after each poll of the network, when all that was ready has
  /// been handed out. `turn` returns whether it has more to do at once. If so, the next poll does
  /// not wait. There is one turn. An empty function removes it.
  virtual void SetTurn(std::function<bool()> turn) = 0;

  /// Makes the turn run soon, without waiting for the network. For timers and others outside it.
  virtual void RequestTurn() = 0;

  /// Runs `work` on another thread, if the loop has any. It may use nothing that the loop changes,
  /// and may outlive its caller.
  virtual void Offload(std::function<void()> work) { std::exchange(work, nullptr)(); }

  /// Sets how long the loop may wait before it polls the network, in microseconds below a second.
  /// It waits only under a load of many peers with small requests, so that one poll brings many of
  /// them. 0: it never waits.
  virtual void SetPollPause(uint32_t pause_us) = 0;
};

}  // namespace cloakroom
