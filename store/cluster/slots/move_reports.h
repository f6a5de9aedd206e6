#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "store/cluster/slots/slot_message.h"
#include "store/env/clock.h"

namespace cloakroom {

/// How far the shards are that hand over slots, so that any node can tell people.
class MoveReports {
 public:
  explicit MoveReports(Clock& clock) : clock_(clock) {}

  /// Whether it is time for this node's next report.
  [[nodiscard]] bool IsDue() const;
  /// The bytes a second of the last seconds, for that report.
  ///   sent_bytes  since the process has started
  [[nodiscard]] uint64_t RateBy(uint64_t sent_bytes);

  void Take(const SlotsReport& report) { heard_[report.from] = {clock_.MonotonicUs(), report}; }
  /// The newest report of each shard that has sent one lately.
  [[nodiscard]] std::vector<SlotsReport> Newest() const;

 private:
  Clock& clock_;
  std::deque<std::pair<int64_t, uint64_t>> sent_;  // times of reports, and the bytes until then
  std::map<ShardId, std::pair<int64_t, SlotsReport>> heard_;
};

}  // namespace cloakroom
