#include "store/cluster/node/departure.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace cloakroom {
namespace {

constexpr TimeMs kLeaveStepMs = 5;

}  // namespace

bool Departure::Begin(TimeMs limit_ms, std::function<void()> then) {
  ClusterMember& member = parts_.member;
  if (timer_ != nullptr) return false;
  const bool has_role =
      member.leads() ? member.CommitIndex().has_value() || AwaitsSuccessor() : member.IsCandidate();
  if (!has_role) return false;
  began_us_ = awaited_us_ = parts_.clock.MonotonicUs();
  urgent_us_ = awaited_us_ + std::max<TimeMs>(limit_ms - kLeaveMs, 0) * 1000;
  member.HandOver();
  timer_ = parts_.scheduler.MakeTimer([this, then = std::move(then)] {
    if (!Step()) return then();
    timer_->Start(kLeaveStepMs);
  });
  timer_->Start(kLeaveStepMs);
  return true;
}

/// Returns whether the shutdown must wait longer.
bool Departure::Step() {
  ClusterMember& member = parts_.member;
  if (!member.leads() && !member.IsCandidate()) return false;
  const int64_t now_us = parts_.clock.MonotonicUs();
  if (AwaitsSuccessor()) awaited_us_ = std::min(now_us, urgent_us_);
  if (now_us >= awaited_us_ + kLeaveMs * 1000) return false;
  member.HandOver();  // retry, in case the previous handover has failed
  return true;
}

/// Whether this primary serves, and has no successor yet, but a running replica may become one.
bool Departure::AwaitsSuccessor() const {
  const ClusterMember& member = parts_.member;
  if (!member.MayAnswer()) return false;
  const Topology& topology = *member.topology();
  const TopologyShard* const shard = topology.ShardWith(member.node());
  if (shard == nullptr) return false;
  // A handover that is under way, or that waits for a script, has its own time limits.
  if (shard->wanted != kNoNode || !member.Serves() || parts_.runs_script()) return true;
  const auto since_contact_ms = [&member](NodeId node) { return member.SinceContactMs(node); };
  // The connections to a stopped process close at once, long before its last contact is old.
  const std::vector<NodeLinks::Link> links = parts_.links.links();
  bool awaits = false;
  for (const ShardReplica& replica : shard->replicas) {
    if (topology.Find(replica.node)->delayed || !IsAlive(since_contact_ms(replica.node)) ||
        std::ranges::count(links, replica.node, &NodeLinks::Link::peer) == 0)
      continue;
    if (replica.in_sync &&
        parts_.reach.Check(topology, replica.node, since_contact_ms).is_reached == true)
      return false;
    awaits = true;
  }
  return awaits;
}

}  // namespace cloakroom
