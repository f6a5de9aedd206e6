#pragma once

#include <cstddef>
#include <cstdint>

#include "store/env/clock.h"

namespace cloakroom {

/// Limits the bytes that a node sends for slots that move, and the size of their messages. A
/// message may overdraw the limit, and the next one then waits for longer.
class MovePace {
 public:
  explicit MovePace(Clock& clock) : clock_(clock), refilled_us_(clock.MonotonicUs()) {}

  /// 0: no limit. What was overdrawn under another limit is forgiven.
  void SetBandwidth(uint64_t bytes_per_second);
  /// Counts requests of clients. Called in each turn, with the time of the monotonic clock.
  void Served(size_t requests, int64_t now_us);

  [[nodiscard]] bool has_clients() const { return has_clients_; }
  /// Whether the bandwidth allows another message now.
  [[nodiscard]] bool MaySend();
  void Sent(size_t size_bytes);
  /// About how large a message should be. Clients of both shards wait while one is made and
  /// applied.
  ///   hurries  whether clients change the slots faster than small messages bring them over
  [[nodiscard]] size_t MessageBytes(bool hurries) const;

 private:
  Clock& clock_;
  int64_t refilled_us_;
  uint64_t bandwidth_ = 0;
  double bytes_ = 0;  // that may be sent; negative: overdrawn

  bool has_clients_ = false;
  size_t requests_ = 0;  // since counted_us_
  int64_t counted_us_ = 0;
};

}  // namespace cloakroom
