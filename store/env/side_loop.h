#pragma once

#include <functional>

#include "store/base/result.h"
#include "store/env/network.h"
#include "store/env/scheduler.h"

namespace cloakroom {

/// A second event loop on its own thread, which keeps running while the main loop is busy. Its code
/// may share only atomics and the Clock's time readings with the main loop.
class SideLoop {
 public:
  virtual ~SideLoop() = default;

  /// Starts the thread. Call it once, before anything else.
  ///   errors  kUnavailable  the thread could not be created
  [[nodiscard]] virtual Result<void> Start() = 0;

  /// Runs `task` on this loop. Tasks run in order, and all of them before the loop ends.
  virtual void Post(std::function<void()> task) = 0;

  /// Only for code that runs on this loop. Objects created here must be destroyed here too.
  [[nodiscard]] virtual Scheduler& scheduler() = 0;
  [[nodiscard]] virtual Network& network() = 0;
};

}  // namespace cloakroom
