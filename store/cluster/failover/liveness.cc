#include "store/cluster/failover/liveness.h"

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

/// Returns the length of the stall since OnRunning. The normal interval between calls is excluded,
/// so that a node that stalls repeatedly still detects dead peers.
int64_t Liveness::StallUs(int64_t now_us) const {
  constexpr int64_t kUsualGapUs = 100'000;
  const int64_t gap_us = now_us - ran_us_;
  return gap_us > kStallMs * 1000 && !InjectBug(Bug::kCountsOwnStall) ? gap_us - kUsualGapUs : 0;
}

int64_t Liveness::OnRunning() {
  const int64_t now_us = clock_.BootUs();
  const int64_t stall_us = StallUs(now_us);
  DCHECK(now_us >= ran_us_);  // the boot clock must be monotonic, also for leases
  ran_us_ = now_us;
  if (stall_us == 0) return 0;
  resumed_us_ = now_us;
  if (stall_us > kOutageMs * 1000) ++outages_;
  for (auto& [node, peer] : peers_) peer.last_contact_us += stall_us;
  return stall_us;
}

std::optional<TimeMs> Liveness::SinceContactMs(NodeId node) const {
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) return std::nullopt;
  const int64_t now_us = clock_.BootUs();
  return (now_us - StallUs(now_us) - peer->second.last_contact_us) / 1000;
}

bool Liveness::WasBusy(NodeId node, TimeMs span_ms) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.busy_us > clock_.BootUs() - span_ms * 1000;
}

bool Liveness::HasStalled(TimeMs span_ms) const {
  const int64_t now_us = clock_.BootUs();
  return StallUs(now_us) > 0 || resumed_us_ > now_us - span_ms * 1000;
}

uint64_t Liveness::CountOutages() const {
  return outages_ + (StallUs(clock_.BootUs()) > kOutageMs * 1000 ? 1 : 0);
}

bool Liveness::IsQuorumBusy(const std::vector<NodeId>& voters, NodeId self) const {
  size_t busy = 0;
  size_t responsive = 0;
  for (const NodeId voter : voters) {
    if (WasBusy(voter))
      ++busy;
    else if (voter == self || SinceContactMs(voter).value_or(kNoticeMs) < kNoticeMs)
      ++responsive;
  }
  return 2 * (responsive + busy) > voters.size() && busy > 0;
}

}  // namespace cloakroom
