#pragma once

#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <functional>
#include <memory>
#include <utility>

#include "store/env/scheduler.h"

namespace cloakroom {

/// Calls `ended` once the process of the option parent-pid has ended. It polls, because
/// PR_SET_PDEATHSIG fires when the parent's thread ends, and a pipe stays open in forked workers.
class ParentWatch {
 public:
  /// Does nothing if `pid` is 0.
  ParentWatch(Scheduler& scheduler, pid_t pid, std::function<void()> ended)
      : pid_(pid),
        is_direct_(getppid() == pid),
        timer_(scheduler.MakeTimer([this, on_ended = std::move(ended)] {
          IsRunning() ? timer_->Start(kPollMs) : on_ended();
        })) {
    if (pid != 0) timer_->Start(kPollMs);
  }

 private:
  static constexpr TimeMs kPollMs = 100;

  // A zombie still accepts signals, but its children already have another parent.
  [[nodiscard]] bool IsRunning() const {
    return is_direct_ ? getppid() == pid_ : kill(pid_, 0) == 0 || errno != ESRCH;
  }

  const pid_t pid_;
  const bool is_direct_;  // false: a wrapper such as npx stands between the two processes
  const std::unique_ptr<Timer> timer_;
};

}  // namespace cloakroom
