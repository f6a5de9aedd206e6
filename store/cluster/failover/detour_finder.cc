#include "store/cluster/failover/detour_finder.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr int64_t kSearchAgainUs = 100'000;
// The interval between probes of idle primaries, which are probed one at a time.
constexpr int64_t kIdleRoundPerNodeUs = 15'000;
constexpr int64_t kIdleRoundMinUs = 200'000;
constexpr int64_t kIdleRoundMaxUs = 1'000'000;
constexpr size_t kAlwaysProbedMax = 8;
constexpr int64_t kUsedUs = 2'000'000;  // how long after a request its reply may be outstanding

}  // namespace

void DetourFinder::Step(const Topology& newest, const TopologyShard& shard,
                        std::optional<TimeMs> since_contact_ms) {
  const int64_t now_us = clock_.BootUs();
  DCHECK(newest.FindShard(shard.id) != nullptr);
  const bool is_new = std::exchange(primary_, shard.primary) != shard.primary;
  if (is_new || !watches_) watched_us_ = now_us;
  searches_ = false;
  if (primary_ == kNoNode || primary_ == self_) return;
  const bool is_unanswered = asked_us_ >= watched_us_ &&
                             (!since_contact_ms || now_us - *since_contact_ms * 1000 < asked_us_);
  const bool is_used = now_us < used_until_us_ && !InjectBug(Bug::kProbesOnlyInRotation);
  watches_ = HasNode(newest.voters, self_) || is_used || is_unanswered ||
             IsIdleProbeDue(newest, shard.id, now_us);
  if (!watches_) return;
  const TimeMs watched_ms = (now_us - watched_us_) / 1000;
  const TimeMs missed_ms = std::min(since_contact_ms.value_or(watched_ms), watched_ms);
  searches_ = missed_ms > kUnreachableMs;
  if (now_us - asked_us_ < kSearchAgainUs) return;
  asked_us_ = now_us;
  // A primary normally contacts the voters, but not while it waits for former voters' leases to
  // expire. During that time, voters must probe it like other nodes do.
  if (!HasNode(newest.voters, self_) || missed_ms > kReachableMs) Ask(primary_, shard);
  if (!searches_) return;
  for (const NodeId voter : newest.voters)
    if (voter != self_ && voter != primary_) Ask(voter, shard);
}

bool DetourFinder::IsIdleProbeDue(const Topology& newest, ShardId shard, int64_t now_us) const {
  // A probe needs a connection, so in a large cluster only the shards that clients use are probed.
  if (used_until_us_ == 0 && newest.shards.size() > kAlwaysProbedMax) return false;
  const int64_t round_us = std::clamp<int64_t>(std::ssize(newest.nodes) * kIdleRoundPerNodeUs,
                                               kIdleRoundMinUs, kIdleRoundMaxUs);
  const uint64_t round = static_cast<uint64_t>(now_us / round_us) + self_;
  return now_us / round_us != asked_us_ / round_us &&
         newest.shards[round % newest.shards.size()].id == shard;
}

void DetourFinder::OnUsed() { used_until_us_ = clock_.BootUs() + kUsedUs; }

void DetourFinder::Ask(NodeId node, const TopologyShard& shard) {
  ShardMessage question{.kind = NodeMessageKind::kAskQuiet};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  send_(node, question);
}

void DetourFinder::OnPrimaryReachedBy(NodeId node) {
  if (searches_ && node != self_ && node != primary_) found_(node);
}

}  // namespace cloakroom
