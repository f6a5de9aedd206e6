#include "redis_compat/connections/client_pause.h"

#include <utility>

namespace cloakroom {

ClientPause::ClientPause(Scheduler& scheduler, std::function<void()> ended)
    : ended_(std::move(ended)), timer_(scheduler.MakeTimer([this] { End(); })) {}

void ClientPause::Begin(PauseMode mode, TimeMs until_ms, TimeMs now_ms) {
  mode_ = std::max(mode_, mode);
  until_ms_ = std::max(until_ms_, until_ms);
  timer_->Start(std::max<TimeMs>(until_ms_ - now_ms, 0));
}

void ClientPause::End() {
  timer_->Stop();
  mode_ = PauseMode::kOff;
  until_ms_ = 0;
  ended_();
}

}  // namespace cloakroom
