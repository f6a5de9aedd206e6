#pragma once

#include <cstddef>
#include <cstdint>

#include "store/env/clock.h"

namespace cloakroom {

/// Limits what a node spends on slots that move: its time while it has clients, and the bytes that
/// it sends. Each step may overdraw its limit, and the next one then waits for longer.
class MovePace {
 public:
  explicit MovePace(Clock& clock) : clock_(clock), refilled_us_(clock.MonotonicUs()) {}

  /// 0: no limit. What was overdrawn under another limit is forgiven.
  void SetBandwidth(uint64_t bytes_per_second);
  /// Counts requests of clients. Called in each turn, with the time of the monotonic clock.
  void Served(size_t requests, int64_t now_us);

  /// Each level above 0 doubles the time that moves get, because clients change faster than that.
  void SetHaste(int level) { haste_ = level; }

  /// Whether the node has time for moves now. Called before MaySend.
  [[nodiscard]] bool MayWork();
  [[nodiscard]] bool has_clients() const { return has_clients_; }
  void Worked(int64_t duration_us);
  [[nodiscard]] bool MaySend() const { return bandwidth_ == 0 || bytes_ >= 0; }
  void Sent(size_t size_bytes);
  /// About how large a message should be. Clients of both shards wait while one is made and
  /// applied.
  [[nodiscard]] size_t message_bytes() const;

 private:
  Clock& clock_;
  int64_t refilled_us_;
  uint64_t bandwidth_ = 0;
  double bytes_ = 0;    // that may be sent; negative: overdrawn
  double time_us_ = 0;  // that may be used; negative: overdrawn

  int haste_ = 0;
  bool has_clients_ = false;
  size_t requests_ = 0;  // since counted_us_
  int64_t counted_us_ = 0;
};

}  // namespace cloakroom
