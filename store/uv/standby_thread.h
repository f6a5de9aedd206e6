#pragma once

#include <uv.h>

#include <atomic>
#include <cstdint>
#include <functional>

#include "store/base/function_ref.h"

namespace cloakroom {

/// Runs the event loop while the main thread is blocked in a system call. The main thread can thus
/// make calls that rarely block itself, which saves two context switches.
///
///     main     --loop--| call |--loop--| call that blocks .............|--loop--
///     standby                                     alarm |----loop------|
///
/// The thread that runs the loop holds a mutex, so callbacks never overlap.
class StandbyThread {
 public:
  /// The maximum time that a blocked call stalls the loop.
  static constexpr uint64_t kTakeoverNs = 4'000'000;

  /// `iterate` runs one iteration of `loop`, and returns false if the loop has ended.
  StandbyThread(uv_loop_t* loop, std::function<bool()> iterate);
  ~StandbyThread();
  StandbyThread(const StandbyThread&) = delete;
  StandbyThread& operator=(const StandbyThread&) = delete;

  /// False if the thread or a descriptor could not be created.
  [[nodiscard]] bool started() const { return started_; }

  /// Runs `call`, letting the standby thread take over the loop if it blocks. `call` must not
  /// access state that the loop modifies.
  ///   precondition  started(); on the main thread, between two iterations
  void Cover(FunctionRef<void()> call);

 private:
  /// 0 cancels the alarm.
  void SetAlarm(uint64_t in_ns) const;
  void Watch();

  const std::function<bool()> iterate_;
  const int alarm_;         // the timerfd that wakes the thread
  uv_async_t* const wake_;  // interrupts the thread's poll; freed by its close callback
  uv_mutex_t running_{};
  uv_thread_t thread_{};
  bool started_ = false;
  uint64_t alarm_set_ns_ = 0;  // 0: the alarm was cancelled
  uint64_t called_ns_ = 0;     // when Cover was last called
  std::atomic<bool> main_waits_ = false;
  std::atomic<bool> ends_ = false;
};

}  // namespace cloakroom
