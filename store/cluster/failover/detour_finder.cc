#include "store/cluster/failover/detour_finder.h"

#include <algorithm>

namespace cloakroom {
namespace {

constexpr int64_t kSearchAgainUs = 100'000;

}  // namespace

void DetourFinder::Step(const Topology& newest, const TopologyShard& shard,
                        std::optional<TimeMs> silent_ms) {
  const int64_t now_us = clock_.BootUs();
  if (std::exchange(primary_, shard.primary) != shard.primary) known_us_ = now_us;
  searches_ = false;
  if (primary_ == kNoNode || primary_ == self_) return;
  const TimeMs known_ms = (now_us - known_us_) / 1000;
  const TimeMs missed_ms = std::min(silent_ms.value_or(known_ms), known_ms);
  searches_ = missed_ms > kSilentMs;
  if (now_us - asked_us_ < kSearchAgainUs) return;
  asked_us_ = now_us;
  // A primary talks to the voters by itself, but not while it waits for the leases of former voters
  // to end. Then they must ask it for a sign of life, as other nodes always do.
  if (!HasNode(newest.voters, self_) || missed_ms > kHeardMs) Ask(primary_, shard);
  if (!searches_) return;
  for (const NodeId voter : newest.voters)
    if (voter != self_ && voter != primary_) Ask(voter, shard);
}

void DetourFinder::Ask(NodeId node, const TopologyShard& shard) {
  ShardMessage question{.kind = NodeMessageKind::kAskQuiet};
  question.shards.push_back({.id = shard.id, .epoch = shard.epoch});
  send_(node, question);
}

void DetourFinder::OnPrimaryHeardBy(NodeId node) {
  if (searches_ && node != self_ && node != primary_) found_(node);
}

}  // namespace cloakroom
