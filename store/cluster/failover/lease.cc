#include "store/cluster/failover/lease.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

// A lease ends before its grants, even if the two clocks are 8 % off in opposite directions.
static_assert(Lease::kHoldMs * 108 < LeaseVoter::kGrantMs * 92);

Lease::Lease(Clock& clock, Scheduler& scheduler, uint64_t run, Events events)
    : clock_(clock),
      run_(run),
      events_(std::move(events)),
      timer_(scheduler.MakeTimer([this] { Ask(LeaseVoter::kGrantMs); })) {}

void Lease::OnTopologyChanged(const Topology& newest) {
  version_ = newest.version;
  if (newest.list == list_) return;
  list_ = newest.list;
  voters_ = newest.voters;
  list_since_us_ = clock_.BootUs();
}

void Lease::Begin(ShardId shard, uint64_t epoch) {
  DCHECK(!shards_.contains(shard));
  shards_[shard] = {.epoch = epoch, .until_us = 0};
  timer_->Start(0);
}

void Lease::End(ShardId shard) {
  const auto held = shards_.find(shard);
  if (held == shards_.end()) return;
  ShardMessage ended{.kind = NodeMessageKind::kEnded, .run = run_};
  ended.shards.push_back({.id = shard, .epoch = held->second.epoch});
  shards_.erase(held);
  for (const NodeId voter : voters_) events_.send(voter, ended);
}

bool Lease::Holds(ShardId shard) const {
  const auto held = shards_.find(shard);
  return held != shards_.end() && clock_.BootUs() < held->second.until_us;
}

bool Lease::SparedFor(ShardId shard, TimeMs busy_ms) const {
  const auto held = shards_.find(shard);
  return held != shards_.end() && clock_.BootUs() + busy_ms * 1000 < held->second.spared_until_us;
}

bool Lease::IsRenewable(ShardId shard) const {
  const auto held = shards_.find(shard);
  if (held == shards_.end()) return false;
  const int64_t until_us =
      std::max(held->second.spared_until_us, held->second.until_us + kRenewMs * 1000);
  return held->second.until_us != 0 && clock_.BootUs() < until_us;
}

bool Lease::KnowsNewestTopology() const { return clock_.BootUs() < current_until_us_; }

void Lease::Stretch(TimeMs busy_ms) {
  // The lease must hold for kHoldMs after the command, so that it can be renewed in time.
  const TimeMs hold_ms = busy_ms + kHoldMs;
  Ask(std::min(LeaseVoter::kLongGrantMs, hold_ms * LeaseVoter::kGrantMs / kHoldMs + 1));
}

void Lease::Ask(TimeMs grant_ms) {
  timer_->Stop();
  if (shards_.empty() || voters_.empty()) return;
  timer_->StartRound(kAskMs);
  // Somebody may have died while replacing the topology.
  if (needed_version_ > version_) events_.refresh();
  const int64_t now_us = clock_.BootUs();
  // Former voters may have granted a lease that still holds, and may not be among the present ones.
  const int64_t list_from_us = list_since_us_ + LeaseVoter::kGrantMs * 1000;
  const bool list_is_old = now_us >= list_from_us || InjectBug(Bug::kAsksNewVotersAtOnce);
  ShardMessage question{
      .kind = NodeMessageKind::kLease, .run = run_, .round = ++round_, .version = list_};
  for (const auto& [shard, held] : shards_)
    if (list_is_old || now_us < held.until_us)
      question.shards.push_back({.id = shard, .epoch = held.epoch, .span_ms = grant_ms});
  if (question.shards.empty())
    return timer_->Start(std::min(kAskMs, (list_from_us - now_us) / 1000 + 1));
  rounds_[round_ % rounds_.size()] = {.number = round_,
                                      .began_us = now_us,
                                      .hold_ms = grant_ms * kHoldMs / LeaseVoter::kGrantMs,
                                      .voters = voters_};
  // A voter that gets this question forgets a longer grant of before.
  for (const ShardEntry& entry : question.shards) {
    int64_t& until_us = shards_[entry.id].spared_until_us;
    until_us = std::min(until_us, SparedUntil(round_));
  }
  for (const NodeId voter : voters_) events_.send(voter, question);
}

/// Until when the grants of round `number` hold, whichever of the later questions the voters have
/// got.
int64_t Lease::SparedUntil(uint64_t number) const {
  int64_t until_us = INT64_MAX;
  for (const Round& round : rounds_)
    if (round.number >= number)
      until_us = std::min(until_us, round.began_us + round.hold_ms * 1000);
  return until_us;
}

void Lease::Answered(NodeId voter, const ShardMessage& answer) {
  if (answer.run != run_) return;
  Round& round = rounds_[answer.round % rounds_.size()];
  if (round.number != answer.round) return;
  for (const ShardEntry& entry : answer.shards) {
    const auto found = shards_.find(entry.id);
    if (found == shards_.end() || found->second.epoch != entry.epoch) continue;
    if (!entry.yes) {
      needed_version_ = std::max(needed_version_, answer.version);
      continue;
    }
    if (answer.version <= version_ && !HasNode(round.current, voter))
      round.current.push_back(voter);
    if (IsQuorum(round.current, round.voters))
      current_until_us_ = std::max(current_until_us_, round.began_us + kCurrentMs * 1000);
    if (!KnowsNewestTopology()) needed_version_ = std::max(needed_version_, answer.version);
    std::vector<NodeId>& granted = round.granted[entry.id];
    if (!HasNode(granted, voter)) granted.push_back(voter);
    if (!IsQuorum(granted, round.voters)) continue;
    Held& held = found->second;
    const bool held_before = clock_.BootUs() < held.until_us;
    const TimeMs hold_ms = InjectBug(Bug::kTrustsClocks) ? LeaseVoter::kGrantMs : kHoldMs;
    held.until_us = std::max(held.until_us, round.began_us + hold_ms * 1000);
    held.spared_until_us = std::max(held.spared_until_us, SparedUntil(round.number));
    if (!held_before && clock_.BootUs() < held.until_us) events_.gained(entry.id);
  }
}

}  // namespace cloakroom
