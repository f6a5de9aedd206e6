#include "store/uv/standby_thread.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "store/base/check.h"
#include "store/base/wipe_stack.h"

namespace cloakroom {
namespace {

/// The kernel may assign a signal to the main thread even while it is blocked on disk I/O. Another
/// thread can receive the pending signal by unblocking it.
void TakePendingSignals() {
  sigset_t all;
  sigset_t usual;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, &usual);
  pthread_sigmask(SIG_SETMASK, &usual, nullptr);
}

}  // namespace

StandbyThread::StandbyThread(uv_loop_t* loop, std::function<bool()> iterate)
    : iterate_(std::move(iterate)),
      alarm_(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)),
      wake_(new uv_async_t{}) {
  CHECK(uv_async_init(loop, wake_, nullptr) == 0);
  uv_unref(reinterpret_cast<uv_handle_t*>(wake_));
  CHECK(uv_mutex_init(&running_) == 0);
  uv_mutex_lock(&running_);
  const auto watch = [](void* self) { static_cast<StandbyThread*>(self)->Watch(); };
  started_ = alarm_ >= 0 && uv_thread_create(&thread_, watch, this) == 0;
}

StandbyThread::~StandbyThread() {
  if (started_) {
    ends_ = true;
    SetAlarm(1);
    CHECK(uv_thread_join(&thread_) == 0);
  }
  if (alarm_ >= 0) close(alarm_);
  uv_mutex_unlock(&running_);
  uv_mutex_destroy(&running_);
  uv_close(reinterpret_cast<uv_handle_t*>(wake_),
           [](uv_handle_t* closed) { delete reinterpret_cast<uv_async_t*>(closed); });
}

void StandbyThread::Cover(FunctionRef<void()> call) {
  // Invariant: the alarm fires only after the mutex is released.
  // Why: the standby thread tries to lock the mutex once per alarm.
  // To keep that thread asleep, frequent calls postpone the alarm and infrequent calls cancel it.
  uv_mutex_unlock(&running_);
  const uint64_t now_ns = uv_hrtime();
  const bool is_rare = now_ns - std::exchange(called_ns_, now_ns) > kTakeoverNs;
  if (now_ns - alarm_set_ns_ > kTakeoverNs / 2) {
    alarm_set_ns_ = now_ns;
    SetAlarm(kTakeoverNs);
  }
  call();
  if (is_rare) {
    alarm_set_ns_ = 0;
    SetAlarm(0);
  }
  if (uv_mutex_trylock(&running_) == 0) return;
  main_waits_ = true;
  CHECK(uv_async_send(wake_) == 0);
  uv_mutex_lock(&running_);
  main_waits_ = false;
}

void StandbyThread::SetAlarm(uint64_t in_ns) const {
  itimerspec once{};
  once.it_value.tv_nsec = static_cast<long>(in_ns);
  CHECK(timerfd_settime(alarm_, 0, &once, nullptr) == 0);
}

void StandbyThread::Watch() {
  while (!ends_) {
    uint64_t rings = 0;
    if (read(alarm_, &rings, sizeof rings) < 0 || uv_mutex_trylock(&running_) != 0) continue;
    while (!main_waits_ && iterate_()) TakePendingSignals();
    uv_mutex_unlock(&running_);
    WipeStack();  // Commands may have left copies of passwords on the stack.
  }
}

}  // namespace cloakroom
