#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// Bounds the work that a command spends on recounting migrated slots or finding an anonymous
/// session to evict. A reader that exceeds the limit saves its progress and returns an invalid
/// result, which the caller of End must discard before retrying. The limit applies only between
/// Begin and End.
class WorkLimit {
 public:
  /// The limit of one command. A unit is about one entry read from memory.
  static constexpr size_t kUnits = 8192;

  /// `now` identifies the event-loop iteration. Once a command exceeds its limit, later commands
  /// of the iteration get a much smaller one, so that many retries cannot block the loop either.
  void Begin(TimeMs now) {
    now_ = now;
    left_ = now == exceeded_at_ ? kUnits / 32 : kUnits;
  }
  /// Grants the full limit, to a caller that bounds its own time per iteration.
  void BeginSlice() { left_ = kUnits; }
  /// Lifts the limit. Returns false if it was exceeded.
  [[nodiscard]] bool End() {
    left_ = SIZE_MAX;
    return !std::exchange(exceeded_, false);
  }

  /// Consumes `units` of work. Returns false if the reader must stop.
  [[nodiscard]] bool Spend(size_t units) {
    if (units > left_) {
      exceeded_ = true;
      exceeded_at_ = now_;
    } else if (left_ != SIZE_MAX) {
      left_ -= units;
    }
    return !exceeded_;
  }
  [[nodiscard]] bool exceeded() const { return exceeded_; }

 private:
  size_t left_ = SIZE_MAX;
  bool exceeded_ = false;
  TimeMs now_ = 0;
  TimeMs exceeded_at_ = 0;
};

}  // namespace cloakroom
