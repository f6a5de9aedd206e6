#include "store/cluster/failover/detour_finder.h"

#include <algorithm>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

constexpr int64_t kSearchAgainUs = 100'000;
// One idle primary is probed in each period.
constexpr int64_t kIdleTurnPerNodeUs = 15'000;
constexpr int64_t kIdleTurnMinUs = 200'000;
constexpr int64_t kIdleTurnMaxUs = 1'000'000;
constexpr size_t kAlwaysProbedMax = 8;
constexpr int64_t kUsedUs = 2'000'000;  // how long after a request its reply may be outstanding

}  // namespace

void DetourFinder::Step(const Topology& newest, const TopologyShard& shard,
                        std::optional<TimeMs> silent_ms) {
  const int64_t now_us = clock_.BootUs();
  DCHECK(newest.FindShard(shard.id) != nullptr);
  const bool is_new = std::exchange(primary_, shard.primary) != shard.primary;
  if (is_new || !watches_) watched_us_ = now_us;
  searches_ = false;
  if (primary_ == kNoNode || primary_ == self_) return;
  const bool is_unanswered =
      asked_us_ >= watched_us_ && (!silent_ms || now_us - *silent_ms * 1000 < asked_us_);
  const bool is_used = now_us < used_until_us_ && !InjectBug(Bug::kProbesOnlyInTurn);
  watches_ = HasNode(newest.voters, self_) || is_used || is_unanswered ||
             HasIdleTurn(newest, shard.id, now_us);
  if (!watches_) return;
  const TimeMs watched_ms = (now_us - watched_us_) / 1000;
  const TimeMs missed_ms = std::min(silent_ms.value_or(watched_ms), watched_ms);
  searches_ = missed_ms > kSilentMs;
  if (now_us - asked_us_ < kSearchAgainUs) return;
  asked_us_ = now_us;
  // A primary talks to the voters by itself, but not while it waits for the leases of former voters
  // to end. Then they must ask it for a sign of life, as other nodes do.
  if (!HasNode(newest.voters, self_) || missed_ms > kHeardMs) Ask(primary_, shard);
  if (!searches_) return;
  for (const NodeId voter : newest.voters)
    if (voter != self_ && voter != primary_) Ask(voter, shard);
}

bool DetourFinder::HasIdleTurn(const Topology& newest, ShardId shard, int64_t now_us) const {
  // A probe needs a connection, so among many shards only those that clients have used get one.
  if (used_until_us_ == 0 && newest.shards.size() > kAlwaysProbedMax) return false;
  const int64_t turn_us = std::clamp<int64_t>(std::ssize(newest.nodes) * kIdleTurnPerNodeUs,
                                              kIdleTurnMinUs, kIdleTurnMaxUs);
  const uint64_t turn = static_cast<uint64_t>(now_us / turn_us) + self_;
  return now_us / turn_us != asked_us_ / turn_us &&
         newest.shards[turn % newest.shards.size()].id == shard;
}

void DetourFinder::OnUsed() { used_until_us_ = clock_.BootUs() + kUsedUs; }

void DetourFinder::Ask(NodeId node, const TopologyShard& shard) {
  ShardMessage question{.kind = NodeMessageKind::kAskQuiet};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  send_(node, question);
}

void DetourFinder::OnPrimaryHeardBy(NodeId node) {
  if (searches_ && node != self_ && node != primary_) found_(node);
}

}  // namespace cloakroom
