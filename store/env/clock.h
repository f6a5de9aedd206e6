#pragma once

#include <cstdint>
#include <string>

#include "store/base/time.h"

namespace cloakroom {

/// The system clocks. Code outside store/uv reads the time only through this interface.
class Clock {
 public:
  virtual ~Clock() = default;

  /// The wall clock in Unix milliseconds. It may jump in either direction.
  [[nodiscard]] virtual TimeMs WallMs() = 0;
  /// The wall clock in Unix microseconds, at the best available precision.
  [[nodiscard]] virtual int64_t WallUs() { return WallMs() * 1000; }

  /// Microseconds since an arbitrary fixed point. Never decreases.
  [[nodiscard]] virtual int64_t MonotonicUs() = 0;

  /// Microseconds since boot, including time in suspend. Unaffected by wall-clock changes.
  [[nodiscard]] virtual int64_t BootUs() = 0;

  /// Identifies the current boot. BootUs readings are comparable only within one boot.
  [[nodiscard]] virtual std::string BootId() = 0;

  /// Whether NTP reports the wall clock as synchronized.
  [[nodiscard]] virtual bool IsSynchronised() = 0;

  /// CPU time of the threads that run the event loop, in microseconds. Costs a system call.
  [[nodiscard]] virtual int64_t ThreadCpuUs() = 0;
};

}  // namespace cloakroom
