#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "store/base/time.h"

namespace cloakroom {

/// Bounds the work that a command spends on recounting moved slots, or on finding a visitor to
/// evict. A reader that exceeds the limit keeps its progress, and stops with a wrong result. The
/// caller of End must then discard that result, and retry. Outside Begin and End there is no limit.
class WorkLimit {
 public:
  /// The limit of one command. A unit is about one entry read from memory.
  static constexpr size_t kUnits = 8192;

  /// `now` identifies the turn. After one command has exceeded its limit, the others of that turn
  /// get a much smaller one, so that many retries together do not block the loop either.
  void Begin(TimeMs now) {
    now_ = now;
    left_ = now == exceeded_at_ ? kUnits / 32 : kUnits;
  }
  /// Grants the full limit, to a caller that bounds its own time in a turn.
  void BeginSlice() { left_ = kUnits; }
  /// Lifts the limit. Returns false if it was exceeded.
  [[nodiscard]] bool End() {
    left_ = SIZE_MAX;
    return !std::exchange(exceeded_, false);
  }

  /// Asks for `units` of work. False: the reader must stop.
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
