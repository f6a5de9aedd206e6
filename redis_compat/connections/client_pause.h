#pragma once

#include <algorithm>
#include <functional>
#include <memory>

#include "redis_compat/command/server_control.h"
#include "store/base/time.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// Tracks which commands are paused, by CLIENT PAUSE or, for writes, by a failover.
class ClientPause {
 public:
  /// `ended` is called when CLIENT PAUSE ends. It must resume the waiting clients.
  ClientPause(Scheduler& scheduler, std::function<void()> ended);

  /// Implements CLIENT PAUSE. Never shortens or weakens an active pause. Times are Shard::steady().
  void Begin(PauseMode mode, TimeMs until_ms, TimeMs now_ms);
  /// CLIENT UNPAUSE.
  void End();
  /// Begins or ends the pause of writes for a failover. The caller resumes the waiting clients.
  void HoldWrites(bool held) { holds_writes_ = held; }

  [[nodiscard]] PauseMode mode() const {
    return holds_writes_ ? std::max(mode_, PauseMode::kWrite) : mode_;
  }

 private:
  const std::function<void()> ended_;
  PauseMode mode_ = PauseMode::kOff;  // set by CLIENT PAUSE
  TimeMs until_ms_ = 0;
  bool holds_writes_ = false;
  std::unique_ptr<Timer> timer_;
};

}  // namespace cloakroom
