#pragma once

#include "store/env/clock.h"

namespace cloakroom {

class UvClock final : public Clock {
 public:
  [[nodiscard]] TimeMs WallMs() override;
  [[nodiscard]] int64_t WallUs() override;
  [[nodiscard]] int64_t MonotonicUs() override;
  [[nodiscard]] int64_t BootUs() override;
  [[nodiscard]] std::string BootId() override;
  [[nodiscard]] bool IsSynchronised() override;
  [[nodiscard]] int64_t ThreadCpuUs() override;
  /// Blocks the thread. Use it only before the event loop starts.
  static void Sleep(TimeMs span_ms);
};

}  // namespace cloakroom
