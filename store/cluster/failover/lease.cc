#include "store/cluster/failover/lease.h"

#include <algorithm>
#include <utility>

#include "store/base/check.h"
#include "store/base/inject_bug.h"

namespace cloakroom {

// A lease ends before its grants, even if the two clocks are 8 % off in opposite directions.
static_assert(Lease::kHoldMs * 108 < LeaseVoter::kGrantMs * 92);
// A lease must outlast one lost round of renewal requests.
static_assert(2 * Lease::kAskMs < Lease::kHoldMs);

Lease::Lease(Clock& clock, Scheduler& scheduler, uint64_t run, Events events)
    : clock_(clock),
      run_(run),
      events_(std::move(events)),
      timer_(scheduler.MakeTimer([this] { Ask(); })) {}

void Lease::OnTopologyChanged(const Topology& newest) {
  DCHECK(newest.version >= version_);
  version_ = newest.version;
  if (newest.list == list_) return;
  list_ = newest.list;
  voters_ = newest.voters;
  list_since_us_ = clock_.BootUs();
}

void Lease::Begin(ShardId shard, uint64_t epoch) {
  DCHECK(epoch != 0 && !shards_.contains(shard));
  shards_[shard] = {.epoch = epoch, .until_us = 0};
  timer_->Start(0);
}

void Lease::End(ShardId shard) {
  const auto held = shards_.find(shard);
  if (held == shards_.end()) return;
  ShardMessage ended{.kind = NodeMessageKind::kEnded, .run = run_};
  ended.shards.push_back({.id = shard, .epoch = held->second.epoch});
  shards_.erase(held);
  if (has_readers_ && !InjectBug(Bug::kHandsOverWithoutRecall)) return;
  for (const NodeId voter : voters_) events_.send(voter, ended);
}

bool Lease::Holds(ShardId shard) const {
  const auto held = shards_.find(shard);
  return held != shards_.end() && clock_.BootUs() < held->second.until_us;
}

bool Lease::WasHeld(ShardId shard, TimeMs span_ms) const {
  const auto held = shards_.find(shard);
  return held != shards_.end() && held->second.until_us != 0 &&
         clock_.BootUs() < held->second.until_us + span_ms * 1000;
}

bool Lease::KnowsNewestTopology() const { return clock_.BootUs() < current_until_us_; }

void Lease::Ask() {
  timer_->Stop();
  if (shards_.empty() || voters_.empty()) return;
  timer_->StartRound(kAskMs);
  // Refresh the topology, because its proposer may have died in the middle of a change.
  if (needed_version_ > version_) events_.refresh();
  const int64_t now_us = clock_.BootUs();
  // A lease granted by former voters may still be valid, and the current voters may not know of it.
  const int64_t list_from_us = list_since_us_ + LeaseVoter::kGrantMs * 1000;
  const bool list_is_old = now_us >= list_from_us || InjectBug(Bug::kAsksNewVotersAtOnce);
  ShardMessage question{
      .kind = NodeMessageKind::kLease, .run = run_, .round = ++round_, .version = list_};
  for (const auto& [shard, held] : shards_)
    if (list_is_old || now_us < held.until_us)
      question.shards.push_back(
          {.id = shard, .epoch = held.epoch, .span_ms = LeaseVoter::kGrantMs});
  if (question.shards.empty())
    return timer_->Start(std::min(kAskMs, (list_from_us - now_us) / 1000 + 1));
  rounds_[round_ % rounds_.size()] = {.number = round_, .began_us = now_us, .voters = voters_};
  for (const NodeId voter : voters_) events_.send(voter, question);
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
    // A lease never lasts longer than kHoldMs, even if the voters have granted more time.
    DCHECK(held.until_us <= clock_.BootUs() + kHoldMs * 1000);
    if (!held_before && clock_.BootUs() < held.until_us) events_.gained(entry.id);
  }
}

}  // namespace cloakroom
