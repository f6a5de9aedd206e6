#pragma once

#include <cstdint>
#include <optional>

#include "store/base/time.h"
#include "store/cluster/failover/in_sync_replicas.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

/// A primary's wait until its requested successor is in sync and runs no script. The primary serves
/// meanwhile.
class SuccessorWait {
 public:
  /// A little longer than a script runs before it counts as slow.
  static constexpr TimeMs kLimitMs = 6000;

  /// Begins a new wait if the topology requests another successor than before.
  void Follow(NodeId wanted, int64_t now_us) {
    if (wanted != successor_) Begin(wanted, now_us, std::nullopt);
  }
  /// Grants `successor` a second attempt, once it has the record `lacked`. Returns false if it has
  /// had that attempt.
  [[nodiscard]] bool Retry(NodeId successor, int64_t now_us, uint64_t lacked) {
    if (lacked_) return false;
    Begin(successor, now_us, lacked);
    return true;
  }

  /// A replica acknowledges nothing during a script, and starts none once it is requested.
  [[nodiscard]] bool Lags(const InSyncReplicas& replicas, TimeMs since_ack_ms,
                          int64_t now_us) const {
    return !replicas.Has(successor_, lacked_.value_or(0)) ||
           since_ack_ms >= (now_us - began_us_) / 1000;
  }
  [[nodiscard]] bool IsOver(int64_t now_us) const { return now_us - began_us_ >= kLimitMs * 1000; }

 private:
  void Begin(NodeId successor, int64_t now_us, std::optional<uint64_t> lacked) {
    successor_ = successor;
    began_us_ = now_us;
    lacked_ = lacked;
  }

  NodeId successor_ = kNoNode;
  int64_t began_us_ = 0;
  std::optional<uint64_t> lacked_;  // the record that the first attempt waited for
};

}  // namespace cloakroom
