#include "redis_compat/dispatch/ack_demand.h"

namespace cloakroom {

void AckDemand::Await(const SessionPolicy& policy, AckLevel usual, size_t from, size_t to) {
  asked_ = std::max(asked_.value_or(usual), usual);
  awaited_.push_back({from, to, policy.ack_replicas, policy.ack_timeout_ms, undelivered_});
}

void AckDemand::Shift(size_t at, size_t bytes) {
  for (Awaited& each : awaited_) {
    if (each.from < at) continue;
    each.from += bytes;
    each.to += bytes;
  }
}

void AckDemand::Merge(size_t before, size_t from, size_t to) {
  if (awaited_.size() == before) return;
  Awaited all{.from = from, .to = to, .replicas = 0, .timeout_ms = 0, .undelivered = {}};
  bool forever = false;
  size_t kept = before;
  for (size_t i = before; i < awaited_.size(); ++i) {
    const Awaited& each = awaited_[i];
    if (each.delivery) {
      awaited_[kept++] = {from, to, 0, each.timeout_ms, {}, each.delivery};
      continue;
    }
    all.replicas = std::max(all.replicas, each.replicas);
    all.timeout_ms = std::max(all.timeout_ms, each.timeout_ms);
    forever = forever || each.timeout_ms == 0;
  }
  if (kept == awaited_.size()) return;
  if (forever) all.timeout_ms = 0;
  awaited_.resize(kept);
  awaited_.push_back(all);
}

}  // namespace cloakroom
