#pragma once

#include <cstddef>
#include <cstdint>

#include "store/env/clock.h"

namespace cloakroom {

/// Throttles slot migration: its CPU time while the node has clients, and its bandwidth. A step may
/// overdraw a budget, which delays the next step.
class MovePace {
 public:
  explicit MovePace(Clock& clock) : clock_(clock), refilled_us_(clock.MonotonicUs()) {}

  /// 0: no limit. Changing the limit clears any overdraft.
  void SetBandwidth(uint64_t bytes_per_second);
  /// Counts client requests. Called in each iteration, with the monotonic time.
  void Served(size_t requests, int64_t now_us);

  /// Each level doubles the time budget. Used when clients write faster than the slots are copied.
  void SetHaste(int level) { haste_ = level; }

  /// Whether the time budget allows migration work now. Call it before MaySend.
  [[nodiscard]] bool MayWork();
  [[nodiscard]] bool has_clients() const { return has_clients_; }
  void Worked(int64_t duration_us);
  [[nodiscard]] bool MaySend() const { return bandwidth_ == 0 || bytes_ >= 0; }
  void Sent(size_t size_bytes);
  /// The target size of a message. Clients of both shards wait while one is built and applied.
  [[nodiscard]] size_t message_bytes() const;

 private:
  Clock& clock_;
  int64_t refilled_us_;
  uint64_t bandwidth_ = 0;
  double bytes_ = 0;    // the bandwidth budget; negative: overdrawn
  double time_us_ = 0;  // the time budget; negative: overdrawn

  int haste_ = 0;
  bool has_clients_ = false;
  size_t requests_ = 0;  // since counted_us_
  int64_t counted_us_ = 0;
};

}  // namespace cloakroom
