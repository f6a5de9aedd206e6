#pragma once

#include <uv.h>

#include <atomic>
#include <cstdint>
#include <functional>

#include "store/base/function_ref.h"

namespace cloakroom {

/// A thread that runs the loop while the main thread is blocked in a system call. So the main
/// thread can make a call itself that nearly always returns at once, and saves two thread switches.
///
///     main     --loop--| call |--loop--| call that blocks .............|--loop--
///     standby                                     alarm |----loop------|
///
/// Whoever runs the loop holds one mutex, so the loop's callbacks never overlap.
class StandbyThread {
 public:
  /// The longest time for which a blocked call holds up the loop.
  static constexpr uint64_t kTakeoverNs = 4'000'000;

  /// `iterate` runs one iteration of `loop`, and returns false if the loop has ended.
  StandbyThread(uv_loop_t* loop, std::function<bool()> iterate);
  ~StandbyThread();
  StandbyThread(const StandbyThread&) = delete;
  StandbyThread& operator=(const StandbyThread&) = delete;

  /// False if the system has refused a thread or a descriptor.
  [[nodiscard]] bool started() const { return started_; }

  /// Runs `call`, which may use nothing that the loop changes. The loop may have run meanwhile.
  ///   precondition  started(); on the main thread, between two iterations
  void Cover(FunctionRef<void()> call);

 private:
  void SetAlarm(uint64_t in_ns) const;
  void Watch();

  const std::function<bool()> iterate_;
  const int alarm_;         // a timerfd, for which the thread waits
  uv_async_t* const wake_;  // ends the thread's poll; its close callback deletes it
  uv_mutex_t running_{};
  uv_thread_t thread_{};
  bool started_ = false;
  uint64_t alarm_set_ns_ = 0;
  std::atomic<bool> main_waits_ = false;
  std::atomic<bool> ends_ = false;
};

}  // namespace cloakroom
