#include "store/uv/deadline_queue.h"

#include <sys/timerfd.h>
#include <unistd.h>

#include "store/base/check.h"

namespace cloakroom {
namespace {

constexpr uint64_t kNsPerMs = 1'000'000;
constexpr uint64_t kNsPerSecond = 1000 * kNsPerMs;

}  // namespace

void DeadlineQueue::Open(uv_loop_t* loop) {
  descriptor_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  CHECK(descriptor_ >= 0 && uv_poll_init(loop, &poll_, descriptor_) == 0);
  poll_.data = this;
  // The timerfd is rearmed before the next poll, so it does not need to be read.
  const auto rang = [](uv_poll_t* poll, int /*status*/, int /*events*/) {
    auto* const queue = static_cast<DeadlineQueue*>(poll->data);
    queue->rang_ms_ = std::min(queue->armed_ms_, uv_hrtime() / kNsPerMs);
    if (queue->rang_ms_ < queue->armed_ms_) queue->Arm(queue->armed_ms_);
  };
  CHECK(uv_poll_start(&poll_, UV_READABLE, rang) == 0);
  KeepLoopAlive();
}

void DeadlineQueue::Close() {
  uv_close(reinterpret_cast<uv_handle_t*>(&poll_), nullptr);
  close(descriptor_);
}

DeadlineQueue::Position DeadlineQueue::Add(TimeMs delay_ms, const std::function<void()>* fire) {
  const Position position(NowMs() + static_cast<uint64_t>(delay_ms), ++added_);
  entries_.emplace(position, fire);
  if (position.first < armed_ms_) Arm(position.first);
  KeepLoopAlive();
  return position;
}

void DeadlineQueue::Remove(const Position& position) {
  if (entries_.erase(position) != 0) KeepLoopAlive();
}

void DeadlineQueue::FireAndArm() {
  const uint64_t now_ms = NowMs();
  while (!entries_.empty() && entries_.begin()->first.first <= now_ms) {
    const std::function<void()>* const fire = entries_.begin()->second;
    entries_.erase(entries_.begin());
    (*fire)();
  }
  Arm(entries_.empty() ? kNever : entries_.begin()->first.first);
  KeepLoopAlive();
}

void DeadlineQueue::Arm(uint64_t due_ms) {
  armed_ms_ = due_ms;
  itimerspec once{};  // A zero value disarms the timer.
  if (due_ms != kNever) {
    // Use a relative timeout, which works even if a preloaded library fakes the process's clock.
    const uint64_t now_ns = uv_hrtime();
    const uint64_t in_ns = std::max(due_ms * kNsPerMs, now_ns + 1) - now_ns;
    once.it_value = {static_cast<time_t>(in_ns / kNsPerSecond),
                     static_cast<long>(in_ns % kNsPerSecond)};
  }
  CHECK(timerfd_settime(descriptor_, 0, &once, nullptr) == 0);
}

void DeadlineQueue::KeepLoopAlive() {
  (entries_.empty() ? uv_unref : uv_ref)(reinterpret_cast<uv_handle_t*>(&poll_));
}

}  // namespace cloakroom
