#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace cloakroom {

/// The moving average of a counter's rate, for INFO's instantaneous_* fields.
class RateMeter {
 public:
  /// Records the counter's value at monotonic time `now_us`. The first sample is only a baseline.
  void Sample(uint64_t count, int64_t now_us);
  [[nodiscard]] uint64_t PerSecond() const;

 private:
  static constexpr size_t kSamples = 16;

  std::array<uint64_t, kSamples> rates_{};
  size_t next_ = 0;
  uint64_t last_count_ = 0;
  int64_t last_us_ = 0;
};

}  // namespace cloakroom
