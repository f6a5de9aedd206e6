#include "redis_compat/clients/waiting_clients.h"

#include <algorithm>
#include <utility>

namespace cloakroom {

WaitingClients::WaitingClients(Scheduler& scheduler, std::function<void()> resume)
    : resume_(std::move(resume)), timer_(scheduler.MakeTimer([this] { Wake(); })) {}

void WaitingClients::Add(TimeMs until_ms, TimeMs now_ms) {
  any_ = true;
  const bool sooner = timer_due_ms_ == kNoDeadline || until_ms < timer_due_ms_;
  if (until_ms == kNoDeadline || !sooner) return;
  timer_due_ms_ = until_ms;
  timer_->Start(std::max<TimeMs>(until_ms - now_ms, 0));
}

void WaitingClients::Wake() {
  if (!std::exchange(any_, false)) return;
  timer_->Stop();
  timer_due_ms_ = kNoDeadline;
  resume_();
}

}  // namespace cloakroom
