#include "store/cluster/failover/lease_voter.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

LeaseVoter::Grant& LeaseVoter::Of(ShardId shard) {
  const auto [found, is_new] = grants_.try_emplace(shard);
  if (is_new) {
    found->second.quiet_since_us = started_us_;
    if (!InjectBug(Bug::kForgetsGrants)) found->second.until_us = started_us_ + kGrantMs * 1000;
  }
  return found->second;
}

void LeaseVoter::OnTopologyChanged(const Topology& newest) {
  // After a change of the voters, a primary without a lease has to wait before it asks for one.
  const bool waits = std::exchange(known_list_, newest.list) != newest.list;
  for (const TopologyShard& shard : newest.shards) {
    Grant& grant = Of(shard.id);
    if (grant.known_epoch == shard.epoch && grant.known_run == shard.run && !waits) continue;
    grant.known_epoch = shard.epoch;
    grant.known_run = shard.run;
    grant.quiet_since_us = clock_.BootUs();
  }
}

ShardMessage LeaseVoter::Answer(const ShardMessage& request, const Topology& received) {
  const int64_t now_us = clock_.BootUs();
  ShardMessage answer{.kind = NodeMessageKind::kGranted,
                      .run = request.run,
                      .round = request.round,
                      .version = received.version};
  for (const ShardEntry& asked : request.shards) {
    ShardEntry& entry = answer.shards.emplace_back();
    entry.id = asked.id;
    entry.epoch = asked.epoch;
    const TopologyShard* const shard = received.FindShard(asked.id);
    if (shard == nullptr || shard->epoch != asked.epoch) continue;
    // Require the current voter list, or removed voters could renew a replaced primary's lease.
    if (received.list != request.version && !InjectBug(Bug::kIgnoresList)) continue;
    Grant& grant = Of(asked.id);
    if (asked.epoch < grant.epoch && !InjectBug(Bug::kGrantsOldEpochs)) continue;
    if (grant.run != request.run && now_us < grant.until_us && !InjectBug(Bug::kGrantsTwice))
      continue;
    // Lease grants never overlap, even if this voter has forgotten one in a restart.
    DCHECK(asked.epoch >= grant.epoch && (grant.run == request.run || now_us >= grant.until_us));
    DCHECK(grant.epoch > 0 || request.run == 0 || now_us >= started_us_ + kGrantMs * 1000);
    grant.run = request.run;
    grant.epoch = asked.epoch;
    grant.until_us = now_us + kGrantMs * 1000;
    grant.quiet_since_us = now_us;
    entry.yes = true;
  }
  return answer;
}

void LeaseVoter::Ended(const ShardMessage& message) {
  for (const ShardEntry& entry : message.shards) {
    Grant& grant = Of(entry.id);
    if (grant.run == message.run && grant.epoch == entry.epoch) grant.until_us = 0;
  }
}

void LeaseVoter::OnBusy(const ShardMessage& notice) {
  for (auto& [shard, grant] : grants_) {
    if (grant.known_run != notice.run) continue;
    // Accept a busy notice without the new epoch, because the primary may have stalled before
    // learning of its election.
    const bool is_new = grant.epoch < grant.known_epoch;
    if (is_new || std::ranges::count(notice.shards, grant.known_epoch, &ShardEntry::epoch) > 0)
      grant.quiet_since_us = clock_.BootUs();
  }
}

void LeaseVoter::DiscountStall(int64_t stall_us) {
  const int64_t now_us = clock_.BootUs();
  for (auto& [shard, grant] : grants_)
    if (grant.quiet_since_us < now_us)
      grant.quiet_since_us = std::min(now_us, grant.quiet_since_us + stall_us);
}

TimeMs LeaseVoter::QuietMs(ShardId shard) {
  return std::max<int64_t>(0, clock_.BootUs() - Of(shard).quiet_since_us) / 1000;
}

}  // namespace cloakroom
