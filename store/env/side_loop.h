#pragma once

#include <functional>

#include "store/base/result.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// A second event loop on its own thread. It keeps running while the main loop is busy. Of the main
/// loop's objects, its code may use only atomics and the times of the Clock.
class SideLoop {
 public:
  virtual ~SideLoop() = default;

  /// Starts the thread. Call it once, before anything else.
  ///   errors  kUnavailable  the system has no thread left
  [[nodiscard]] virtual Result<void> Start() = 0;

  /// Runs `task` on this loop. Tasks run in order, and all of them before the loop ends.
  virtual void Post(std::function<void()> task) = 0;

  /// Only for code that runs on this loop. It must also destroy there what it has made.
  [[nodiscard]] virtual Scheduler& scheduler() = 0;
  [[nodiscard]] virtual Network& network() = 0;
};

}  // namespace cloakroom
