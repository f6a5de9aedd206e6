#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "store/cluster/slots/slot_message.h"
#include "store/env/clock.h"

namespace cloakroom {

/// The slot migration progress of all shards, so that any node can display it.
class MoveReports {
 public:
  explicit MoveReports(Clock& clock) : clock_(clock) {}

  /// Whether it is time for this node's next report.
  [[nodiscard]] bool IsDue() const;
  /// The recent rate in bytes per second, given the total sent since the process started.
  [[nodiscard]] uint64_t RateBy(uint64_t sent_bytes);

  void Take(const SlotsReport& report) { received_[report.from] = {clock_.MonotonicUs(), report}; }
  /// The newest report of each shard that has reported recently.
  [[nodiscard]] std::vector<SlotsReport> Newest() const;

 private:
  Clock& clock_;
  std::deque<std::pair<int64_t, uint64_t>> sent_;  // report times, and the bytes sent until then
  std::map<ShardId, std::pair<int64_t, SlotsReport>> received_;
};

}  // namespace cloakroom
